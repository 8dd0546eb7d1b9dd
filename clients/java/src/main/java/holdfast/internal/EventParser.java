package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;

/** Splits a stream into server-sent events, whose data is a JSON object with a type. */
final class EventParser {
  /** Real events are far smaller. */
  static final int EVENT_BYTES_MAX = 1 << 20;

  /**
   * A complete event.
   *
   * @param id the position from which a stream resumes after this event, or empty
   */
  record Event(String id, String type, Json data) {}

  private final InputStream input;
  private final byte[] buffer = new byte[8192];
  private int position;
  private int limit;
  private int eventBytes;
  private String id;

  /**
   * An event without an ID has that of its predecessor, and the first one has {@code initialId}.
   */
  EventParser(InputStream input, String initialId) {
    this.input = input;
    id = initialId;
  }

  /** Waits for the next event. Throws if the stream ends, or if the event is malformed. */
  Event next() throws IOException {
    var data = new StringBuilder();
    while (true) {
      String line = readLine();
      if (line.startsWith("id:")) {
        id = line.substring("id:".length()).strip();
      } else if (line.startsWith("data:")) {
        data.append(line, "data:".length(), line.length()).append('\n');
      } else if (line.isEmpty()) {
        eventBytes = 0;
        if (!data.isEmpty()) {
          return toEvent(Json.parse(data.toString()));
        }
      }
    }
  }

  private Event toEvent(Json data) throws IOException {
    if (!data.has("type")) {
      throw new IOException("an event is not a JSON object with a type");
    }
    return new Event(id, data.text("type"), data);
  }

  private String readLine() throws IOException {
    var line = new ByteArrayOutputStream();
    while (true) {
      fillBuffer();
      int end = position;
      while (end < limit && buffer[end] != '\n') {
        end++;
      }
      eventBytes += end - position;
      if (eventBytes > EVENT_BYTES_MAX) {
        throw new IOException("an event is larger than 1 MiB");
      }
      line.write(buffer, position, end - position);
      position = end + 1;
      if (end < limit) {
        return line.toString(UTF_8).stripTrailing();
      }
    }
  }

  private void fillBuffer() throws IOException {
    if (position < limit) {
      return;
    }
    position = 0;
    limit = input.read(buffer);
    if (limit < 0) {
      throw new EOFException("the stream has ended");
    }
  }
}
