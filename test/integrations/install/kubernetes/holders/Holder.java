import holdfast.HeldLock;
import holdfast.HoldfastClient;
import java.util.concurrent.CountDownLatch;

/** Holds the lock that its argument names, with default settings, until it is lost. */
public class Holder {
  public static void main(String[] args) throws InterruptedException {
    try (var client = HoldfastClient.create();
        HeldLock lock = client.mutex(args[0]).acquire()) {
      var stopped = new CountDownLatch(1);
      lock.onStop(reason -> stopped.countDown());
      System.out.println("held");
      stopped.await();
      System.out.println("lost");
    }
  }
}
