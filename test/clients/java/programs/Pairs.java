import holdfast.HoldfastClient;

/** Acquires and releases a lock for each line of stdin, and prints the acquire's milliseconds. */
public class Pairs {
  public static void main(String[] args) throws Exception {
    try (var client = HoldfastClient.create()) {
      while (System.in.read() >= 0) {
        long began = System.nanoTime();
        long granted = client.mutex("pair").callLocked(grant -> System.nanoTime());
        System.out.println((granted - began) / 1_000_000);
      }
    }
  }
}
