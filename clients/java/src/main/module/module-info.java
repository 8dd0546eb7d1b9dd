/**
 * The Holdfast client. It is open, because frameworks call methods such as {@code close} by
 * reflection on the implementing class.
 */
open module holdfast {
  exports holdfast;
  exports holdfast.testing;
}
