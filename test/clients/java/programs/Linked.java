package application;

import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import java.time.Duration;

/** Takes a lock from a named module, and closes the client as a framework would. */
public class Linked {
  public static void main(String[] args) throws Exception {
    var client = HoldfastClient.create();
    try {
      client.mutex("linked").withMaxWait(Duration.ZERO).runLocked(grant -> System.out.println("locked"));
    } catch (HoldfastException e) {
      System.out.println(e.getMessage());
    }
    var close = client.getClass().getMethod("close");
    close.setAccessible(true);
    close.invoke(client);
  }
}
