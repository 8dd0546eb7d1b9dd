package holdfast.internal;

/** Something that can be undone, such as a timer or a listener. */
interface Registration extends AutoCloseable {
  Registration NONE = () -> {};

  @Override
  void close();
}
