/*
 * A member process: norm-member HOST MEMBERS SENDERS BYTES PARITY. It prints 'ready', and reads three times of the monotonic
 * clock in ms: when the senders begin, and when the measurement begins and ends. At the end it prints the bytes that it
 * has delivered during the measurement.
 *
 * It is C++ only because normApi.h is.
 */
#include <normApi.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* The defaults of normStreamer, NORM's own program for streams. */
#define SEGMENT_BYTES 1398
#define BLOCK_SEGMENTS 64
#define STREAM_BYTES (2 << 20)
#define GRTT_SECONDS 0.001
/* What tutti requests. */
#define RECEIVE_BUFFER_BYTES (8 << 20)
/* Without a lower bound, a sender begins with one packet a second and needs five seconds to fill a link. */
#define BITS_PER_SECOND_MIN 1e6
#define POLL_MS 10

static NormSessionHandle session;
static unsigned message_bytes, parity_segments;

static double now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1e3 + now.tv_nsec / 1e6;
}

static void check(bool is_right, const char *what) {
  if (is_right) return;
  fprintf(stderr, "%s has failed\n", what);
  exit(1);
}

/* A sender overwrites nothing that a receiver lacks: it writes only as far as all of them have acknowledged. */
static struct {
  NormObjectHandle stream;
  char *message;
  unsigned long long written, acknowledged, watermark, window;
} out;

static void write_messages(void) {
  for (;;) {
    unsigned at = out.written % message_bytes, rest = message_bytes - at;
    if (out.written + rest > out.acknowledged + out.window) break;
    unsigned taken = NormStreamWrite(out.stream, out.message + at, rest);
    out.written += taken;
    if (taken < rest) break;
    NormStreamMarkEom(out.stream);
    if (out.watermark > out.acknowledged || out.written < out.acknowledged + out.window / 8) continue;
    check(NormSetWatermark(session, out.stream), "NormSetWatermark");
    out.watermark = out.written;
  }
}

static void take_acknowledgements(void) {
  if (NormGetAckingStatus(session) == NORM_ACK_SUCCESS) out.acknowledged = out.watermark;
  else check(NormResetWatermark(session), "NormResetWatermark");
}

static void start_sender(int host, int members) {
  NormSetCongestionControl(session, true);
  NormSetTxRateBounds(session, BITS_PER_SECOND_MIN, -1);
  NormSetGrttEstimate(session, GRTT_SECONDS);
  NormSetBackoffFactor(session, 0);
  NormSetGroupSize(session, members);
  /* Acknowledgements replace flow control by timers. */
  NormSetFlowControl(session, 0);
  check(NormStartSender(session, host + 1, STREAM_BYTES, SEGMENT_BYTES, BLOCK_SEGMENTS, parity_segments), "NormStartSender");
  for (int other = 0; other < members; other++)
    if (other != host) check(NormAddAckingNode(session, other + 1), "NormAddAckingNode");
  out.stream = NormStreamOpen(session, STREAM_BYTES);
  check(out.stream != NORM_OBJECT_INVALID, "NormStreamOpen");
  out.window = (NormGetStreamBufferSegmentCount(STREAM_BYTES, SEGMENT_BYTES, BLOCK_SEGMENTS) - BLOCK_SEGMENTS) * SEGMENT_BYTES;
  out.message = (char *)calloc(1, message_bytes);
}

/* Returns the number of bytes that it has read. It fails if the stream has a gap. */
static unsigned long long read_stream(NormObjectHandle stream) {
  static char bytes[1 << 16];
  for (unsigned long long total = 0;;) {
    unsigned length = sizeof bytes;
    check(NormStreamRead(stream, bytes, &length), "reliable delivery");
    if (length == 0) return total;
    total += length;
  }
}

int main(int argc, char **argv) {
  if (argc != 6) return fprintf(stderr, "usage: norm-member HOST MEMBERS SENDERS BYTES PARITY\n"), 2;
  setvbuf(stdout, NULL, _IOLBF, 0);
  int host = atoi(argv[1]), members = atoi(argv[2]);
  bool is_sender = host < atoi(argv[3]);
  message_bytes = atoi(argv[4]);
  parity_segments = atoi(argv[5]);
  NormInstanceHandle instance = NormCreateInstance();
  session = NormCreateSession(instance, "239.77.4.1", 6003, host + 1);
  check(session != NORM_SESSION_INVALID, "NormCreateSession");
  check(NormSetMulticastInterface(session, "eth0"), "NormSetMulticastInterface");
  /* A receiver that has lost the first packets asks for them too. */
  NormSetDefaultSyncPolicy(session, NORM_SYNC_STREAM);
  check(NormStartReceiver(session, STREAM_BYTES), "NormStartReceiver");
  NormSetRxSocketBuffer(session, RECEIVE_BUFFER_BYTES);
  puts("ready");

  double start_ms, from_ms, until_ms;
  check(scanf("%lf %lf %lf", &start_ms, &from_ms, &until_ms) == 3, "reading the times");
  unsigned long long delivered = 0;
  struct pollfd events = {NormGetDescriptor(instance), POLLIN, 0};
  while (now_ms() < until_ms) {
    if (is_sender && out.message == NULL && now_ms() >= start_ms) start_sender(host, members);
    if (out.message != NULL) write_messages();
    NormEvent event;
    if (poll(&events, 1, POLL_MS) <= 0 || !NormGetNextEvent(instance, &event, false)) continue;
    check(event.type != NORM_RX_OBJECT_ABORTED, "reliable delivery");
    if (event.type == NORM_TX_WATERMARK_COMPLETED) take_acknowledgements();
    if (event.type != NORM_RX_OBJECT_UPDATED) continue;
    unsigned long long bytes = read_stream(event.object);
    if (now_ms() >= from_ms) delivered += bytes;
  }
  printf("{\"bytes\":%llu}\n", delivered);
  /* Others still need this member's acknowledgements, until the benchmark ends it or closes the input. */
  while (getchar() != EOF) continue;
}
