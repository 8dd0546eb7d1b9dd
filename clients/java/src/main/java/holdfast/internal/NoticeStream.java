package holdfast.internal;

/** One connection to a node's notices, and the daemon thread that reads it. */
final class NoticeStream {
  /** A node sends its first notice at once, unless it is frozen or a gateway buffers the stream. */
  private static final int OPEN_TIMEOUT_MS = 5000;

  /** Its methods run on the event loop, until the stream is closed. */
  interface Handler {
    void onNotice(EventParser.Event notice);

    /** A rejection means that another attempt is unlikely to succeed soon. */
    void onEnd(boolean isRejection);
  }

  final Pool pool;

  private final Transport transport;
  private final EventLoop loop;
  private final Handler handler;
  private final Cancellation closed = new Cancellation();

  NoticeStream(Transport transport, Pool pool, Handler handler) {
    this.transport = transport;
    this.pool = pool;
    this.handler = handler;
    loop = transport.threads.loop();
  }

  void start() {
    try {
      transport.threads.newThread("monitor", this::run).start();
    } catch (OutOfMemoryError noThread) {
      end(/* isRejection= */ false);
    }
  }

  void close() {
    closed.cancel(StopReason.CLOSED);
  }

  private void run() {
    try (var reader = new StreamReader(transport, pool, closed)) {
      reader.open(Request.get("/v1/notices"), "", OPEN_TIMEOUT_MS, /* isLastResort= */ false);
      boolean isOpen = true;
      while (isOpen) {
        EventParser.Event notice = reader.next();
        // Waiting for the loop keeps a flood of notices out of its queue.
        isOpen = loop.call(() -> deliver(notice));
      }
    } catch (StreamException e) {
      end(isRejection(e));
    } catch (InterruptedException | RuntimeException | OutOfMemoryError _) {
      end(/* isRejection= */ false);
    }
  }

  private boolean deliver(EventParser.Event notice) {
    if (!closed.isCanceled()) {
      handler.onNotice(notice);
    }
    return !closed.isCanceled();
  }

  private void end(boolean isRejection) {
    loop.execute(() -> {
      if (!closed.isCanceled()) {
        handler.onEnd(isRejection);
      }
    });
  }

  /** A node of release 2.0.0 responds with 404, and a gateway with any status below 500. */
  private static boolean isRejection(StreamException failure) {
    boolean isPermanent = failure.status > 0 && failure.status < 500 && failure.status != 421;
    return isPermanent || failure.failure.error().code().equals("overloaded");
  }
}
