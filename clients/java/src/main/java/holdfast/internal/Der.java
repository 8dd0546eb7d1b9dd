package holdfast.internal;

import java.io.ByteArrayOutputStream;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * An element of DER. The JDK has no API for OpenSSL's older key formats, and does not tell a
 * damaged certificate from an unsupported one. Both need only this much.
 */
record Der(int tag, ByteBuffer content) {
  static final int BIT_STRING = 0x03;
  static final int OCTET_STRING = 0x04;
  static final int SEQUENCE = 0x30;
  static final int CONTEXT_0 = 0xA0;

  /** Parses consecutive elements, or throws {@link IllegalArgumentException}. */
  static List<Der> parse(ByteBuffer input) {
    List<Der> elements = new ArrayList<>();
    try {
      while (input.hasRemaining()) {
        int tag = Byte.toUnsignedInt(input.get());
        int length = readLength(input);
        elements.add(new Der(tag, input.slice(input.position(), length)));
        input.position(input.position() + length);
      }
    } catch (BufferUnderflowException | IndexOutOfBoundsException e) {
      throw new IllegalArgumentException("the DER is cut off", e);
    }
    return elements;
  }

  /**
   * Returns whether the bytes have the outline of a certificate: its content, an algorithm and a
   * signature.
   */
  static boolean isCertificate(byte[] bytes) {
    // A key file is checked for each request, and the exceptions of parsing it cost 8% of a call.
    if (bytes.length == 0 || bytes[0] != SEQUENCE) {
      return false;
    }
    try {
      List<Der> elements = parse(ByteBuffer.wrap(bytes));
      return tagsOf(elements).equals(List.of(SEQUENCE))
          && tagsOf(elements.getFirst().children()).equals(List.of(SEQUENCE, SEQUENCE, BIT_STRING));
    } catch (IllegalArgumentException _) {
      return false;
    }
  }

  /** Encodes an element with less than 64 KiB of content. */
  static byte[] encode(int tag, byte[]... parts) {
    int length = Stream.of(parts).mapToInt(part -> part.length).sum();
    var output = new ByteArrayOutputStream();
    output.write(tag);
    if (length > 0xFF) {
      output.write(0x82);
      output.write(length >> 8);
    } else if (length > 0x7F) {
      output.write(0x81);
    }
    output.write(length);
    Stream.of(parts).forEach(output::writeBytes);
    return output.toByteArray();
  }

  List<Der> children() {
    return parse(content.duplicate());
  }

  Optional<Der> child(int childTag) {
    return children().stream().filter(child -> child.tag == childTag).findFirst();
  }

  byte[] bytes() {
    byte[] bytes = new byte[content.remaining()];
    content.duplicate().get(bytes);
    return bytes;
  }

  private static List<Integer> tagsOf(List<Der> elements) {
    return elements.stream().map(Der::tag).toList();
  }

  private static int readLength(ByteBuffer input) {
    int first = Byte.toUnsignedInt(input.get());
    if (first < 0x80) {
      return first;
    }
    int length = 0;
    for (int i = 0; i < first - 0x80; i++) {
      length = (length << 8) | Byte.toUnsignedInt(input.get());
    }
    return length;
  }
}
