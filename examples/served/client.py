"""A client of `tutti serve` in Python. Each line of its input is an order, such as `7 apples`."""
import json
import os
import subprocess
import sys

command = ["node_modules/.bin/tutti", "pipe", "orders", "--map", "orders"]
command += ["--client"]  # the dedicated servers vote and keep the logs
command += ["--no-receive"]  # this program reads events only while it waits for a result
command += ["--peers", os.environ["PEERS"], "--secret-file", "secret"]
pipe = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, encoding="utf-8")


def read_until(is_wanted):
    for line in pipe.stdout:
        event = json.loads(line)
        if is_wanted(event):
            return event
        if event["event"] == "waiting":
            print("waiting:", event["remedy"], flush=True)
    sys.exit(pipe.wait())  # the pipe has failed, and has said why on standard error


opened = read_until(lambda event: event["event"] in ("map", "error"))
if opened["event"] == "error":
    sys.exit(opened["message"])
print("ready", flush=True)

for count, line in enumerate(sys.stdin):
    number, _, item = line.strip().partition(" ")
    add = {"op": "add", "id": str(count), "key": number, "value": item, "timeoutMs": 10_000}
    print(json.dumps(add), file=pipe.stdin, flush=True)
    result = read_until(lambda event: event.get("id") == add["id"])
    if result["event"] == "error":
        print(f"order {number} is not confirmed: {result['code']}", flush=True)  # it may still be stored later
    else:
        print(f"order {number}", "is stored" if result["added"] else "exists", flush=True)

pipe.communicate()  # the end of its input makes the pipe leave
sys.exit(pipe.returncode)
