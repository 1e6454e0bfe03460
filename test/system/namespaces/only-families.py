"""Runs a command as systemd's RestrictAddressFamilies does: only-families.py 'AF_INET AF_UNIX' COMMAND..."""
import ctypes, errno, os, platform, socket, struct, sys

SOCKET = {'x86_64': 41, 'aarch64': 198}[platform.machine()]
LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
ALLOW, FAIL = 0x7FFF0000, 0x50000
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, SECCOMP_MODE_FILTER = 22, 38, 2

families = [getattr(socket, name) for name in sys.argv[1].split()]
# The number of the call is at offset 0, and its first argument at 16.
steps = [(LOAD, 0, 0, 0), (JUMP_IF_EQUAL, 0, len(families) + 2, SOCKET), (LOAD, 0, 0, 16)]
steps += [(JUMP_IF_EQUAL, len(families) - i, 0, family) for i, family in enumerate(families)]
steps += [(RETURN, 0, 0, FAIL | errno.EAFNOSUPPORT), (RETURN, 0, 0, ALLOW)]
code = ctypes.create_string_buffer(b''.join(struct.pack('HBBI', *step) for step in steps))
program = struct.pack('HP', len(steps), ctypes.addressof(code))
prctl = ctypes.CDLL(None).prctl
assert prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 and prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program, 0, 0) == 0
os.execvp(sys.argv[2], sys.argv[2:])
