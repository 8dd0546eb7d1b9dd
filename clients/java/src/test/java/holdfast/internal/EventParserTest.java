package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class EventParserTest {
  private static final String STREAM =
      """
      retry: 1000

      : a comment
      data: {"type":"inherits"}

      id: c.1.0\r
      event: granted\r
      data: {"type":"granted","lock":"é"}\r
      \r
      id:
      data: {"type":
      data: "reset"}

      id: c.2.0
      data: {"type":"incomplete"}
      """;

  private final Random random = new Random(1);

  @Test
  void eventsDoNotDependOnHowTheStreamIsSplit() {
    for (int run = 0; run < 200; run++) {
      assertEquals(
          List.of("start inherits ", "c.1.0 granted é", " reset "), parse(STREAM.getBytes(UTF_8)));
    }
  }

  @Test
  void damagedStreamEndsWithAnIoExceptionAfterTheIntactEvents() {
    int damageFrom = STREAM.indexOf("id: c.1.0");
    for (int run = 0; run < 5000; run++) {
      byte[] bytes = STREAM.getBytes(UTF_8);
      for (int count = random.nextInt(1, 6); count > 0; count--) {
        bytes[random.nextInt(damageFrom, bytes.length)] = (byte) random.nextInt();
      }
      assertEquals("start inherits ", parse(bytes).getFirst());
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"data: {\n\n", "data: []\n\n", "data: {\"lock\":\"a\"}\n\n"})
  void dataWithoutATypeIsMalformed(String event) {
    assertEquals(List.of(), parse((event + STREAM).getBytes(UTF_8)));
  }

  @ParameterizedTest
  @ValueSource(strings = {"x", "data: x\n"})
  void endlessEventIsRejected(String piece) {
    var endless =
        new InputStream() {
          private int count;

          @Override
          public int read() {
            return piece.charAt(count++ % piece.length());
          }

          @Override
          public int read(byte[] buffer, int offset, int length) throws IOException {
            assertTrue(count < 2 * EventParser.EVENT_BYTES_MAX);
            return super.read(buffer, offset, length);
          }
        };
    var error = assertThrows(IOException.class, new EventParser(endless, "")::next);
    assertEquals("an event is larger than 1 MiB", error.getMessage());
  }

  @Test
  void limitAppliesToEachEvent() {
    String event = "data: {\"type\":\"" + "x".repeat(600_000) + "\"}\n\n";
    assertEquals(3, parse(event.repeat(3).getBytes(UTF_8)).size());
  }

  /** Returns the ID, the type and the lock of each event, from reads of random sizes. */
  private List<String> parse(byte[] bytes) {
    var input =
        new ByteArrayInputStream(bytes) {
          @Override
          public synchronized int read(byte[] buffer, int offset, int length) {
            return super.read(buffer, offset, random.nextInt(1, 40));
          }
        };
    var parser = new EventParser(input, "start");
    List<String> events = new ArrayList<>();
    try {
      while (true) {
        EventParser.Event event = parser.next();
        events.add(String.join(" ", event.id(), event.type(), event.data().text("lock")));
      }
    } catch (IOException _) {
      return events;
    }
  }
}
