package holdfast.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonNull;
import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import com.google.gson.JsonPrimitive;
import java.math.BigDecimal;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** A JSON object. A field that is missing or has another type reads as empty, zero or false. */
final class Json {
  private final JsonObject fields;

  Json() {
    this(new JsonObject());
  }

  private Json(JsonObject fields) {
    this.fields = fields;
  }

  /** Returns an empty object for any other text, such as the error page of a gateway. */
  static Json parse(String text) {
    try {
      return wrap(JsonParser.parseString(text));
    } catch (JsonParseException _) {
      return new Json();
    }
  }

  /** Returns a deep copy of a map, whose values are those that {@link #put} accepts. */
  static Json of(Map<?, ?> map) {
    var json = new Json();
    map.forEach((key, value) -> {
      if (!(key instanceof String name)) {
        throw new IllegalArgumentException("invalid metadata: the key " + key + " is not a string");
      }
      json.put(name, value);
    });
    return json;
  }

  /**
   * Sets a field to null, a string, a number, a boolean, an object, or a collection or map of
   * these.
   */
  Json put(String name, @Nullable Object value) {
    fields.add(name, toElement(value));
    return this;
  }

  Json putAll(Json other) {
    fields.asMap().putAll(other.fields.asMap());
    return this;
  }

  Json copy() {
    return new Json(fields.deepCopy());
  }

  boolean has(String name) {
    return fields.has(name) && !fields.get(name).isJsonNull();
  }

  /** Returns a string as it is, and any other value as JSON text. */
  String text(String name) {
    return has(name) ? toText(fields.get(name)) : "";
  }

  Optional<String> optionalText(String name) {
    return has(name) ? Optional.of(text(name)) : Optional.empty();
  }

  long number(String name) {
    return toLong(fields.get(name));
  }

  boolean isTrue(String name) {
    return fields.get(name) instanceof JsonPrimitive value && value.getAsBoolean();
  }

  Json object(String name) {
    return wrap(fields.get(name));
  }

  List<Json> objects(String name) {
    return elements(name).map(Json::wrap).toList();
  }

  List<Long> numbers(String name) {
    return elements(name).map(Json::toLong).toList();
  }

  List<String> texts(String name) {
    return elements(name).map(Json::toText).toList();
  }

  /** Returns an unmodifiable copy that consists of the JDK's types. */
  Map<String, @Nullable Object> toMap() {
    Map<String, @Nullable Object> map = new LinkedHashMap<>();
    fields.asMap().forEach((name, element) -> map.put(name, toValue(element)));
    return Collections.unmodifiableMap(map);
  }

  /**
   * Returns the size in bytes that a node counts against its limits. A node writes the JSON anew,
   * without Gson's escapes of line separators and without trailing zeros.
   */
  int storedSize() {
    return storedSizeOf(fields);
  }

  @Override
  public String toString() {
    return fields.toString();
  }

  private Stream<JsonElement> elements(String name) {
    return fields.get(name) instanceof JsonArray array ? array.asList().stream() : Stream.empty();
  }

  private static Json wrap(@Nullable JsonElement element) {
    return element instanceof JsonObject object ? new Json(object) : new Json();
  }

  private static int storedSizeOf(JsonElement element) {
    return switch (element) {
      case JsonObject object ->
          sizeOfList(
              object.entrySet().stream()
                  .mapToInt(
                      field -> storedSizeOf(field.getKey()) + 1 + storedSizeOf(field.getValue())));
      case JsonArray array -> sizeOfList(array.asList().stream().mapToInt(Json::storedSizeOf));
      case JsonPrimitive text when text.isString() -> storedSizeOf(text.getAsString());
      case JsonPrimitive number when number.isNumber() -> storedSizeOf(number.getAsBigDecimal());
      default -> element.toString().length();
    };
  }

  /** Adds the brackets and the commas. */
  private static int sizeOfList(IntStream sizes) {
    return 2 + sizes.reduce((left, right) -> left + 1 + right).orElse(0);
  }

  private static int storedSizeOf(String text) {
    // The euro sign has as many bytes as a separator, and is not escaped.
    String unescaped = text.replaceAll("[\\u2028\\u2029]", "€");
    return new JsonPrimitive(unescaped).toString().getBytes(UTF_8).length;
  }

  /** JavaScript writes integers of up to 21 digits without an exponent. */
  private static int storedSizeOf(BigDecimal number) {
    BigDecimal shortest = number.stripTrailingZeros();
    boolean isPlainInteger = shortest.scale() < 0 && shortest.precision() - shortest.scale() <= 21;
    return (isPlainInteger ? shortest.toPlainString() : shortest.toString()).length();
  }

  private static long toLong(@Nullable JsonElement element) {
    return element instanceof JsonPrimitive value && value.isNumber() ? value.getAsLong() : 0;
  }

  private static String toText(JsonElement element) {
    return element.isJsonPrimitive() ? element.getAsString() : element.toString();
  }

  private static @Nullable Object toValue(JsonElement element) {
    return switch (element) {
      case JsonObject object -> new Json(object).toMap();
      case JsonArray array -> array.asList().stream().map(Json::toValue).toList();
      case JsonPrimitive number when number.isNumber() -> toNumber(number.getAsDouble());
      case JsonPrimitive flag when flag.isBoolean() -> flag.getAsBoolean();
      case JsonPrimitive text -> text.getAsString();
      default -> null;
    };
  }

  /** The cluster stores only numbers that a double represents exactly. */
  private static Number toNumber(double number) {
    if (number == (double) (long) number) {
      return (long) number;
    }
    return number;
  }

  private static JsonElement toElement(@Nullable Object value) {
    return switch (value) {
      case null -> JsonNull.INSTANCE;
      case Json json -> json.fields;
      case Number number when Double.isFinite(number.doubleValue()) -> new JsonPrimitive(number);
      case Boolean flag -> new JsonPrimitive(flag);
      case Collection<?> items -> {
        var array = new JsonArray();
        items.forEach(item -> array.add(toElement(item)));
        yield array;
      }
      case Map<?, ?> map -> of(map).fields;
      case String text -> new JsonPrimitive(text);
      default ->
          throw new IllegalArgumentException(
              "invalid metadata: JSON has no value for the %s %.80s"
                  .formatted(value.getClass().getName(), value));
    };
  }
}
