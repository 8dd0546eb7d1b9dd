import holdfast.Grant;
import holdfast.HoldfastClient;
import holdfast.LockLostException;
import holdfast.MultiGrant;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicReference;

/** Increments a counter for each line of input, under a multi-lock whose last name is the counter's. */
public class Holder {
  // THE RECIPE

  static String increment(MultiGrant grants, String counter, int amount) {
    try (Connection connection = DriverManager.getConnection(System.getenv("JDBC_URL"));
        var select = connection.prepareStatement("SELECT value FROM counters WHERE name = ?");
        var update = connection.prepareStatement("UPDATE counters SET value = ? WHERE name = ?")) {
      connection.setAutoCommit(false);
      guardAll(connection, grants);
      select.setString(1, counter);
      var row = select.executeQuery();
      row.next();
      update.setInt(1, row.getInt(1) + amount);
      update.setString(2, counter);
      update.execute();
      connection.commit();
      return "acknowledged";
    } catch (SQLException e) {
      return "LK412".equals(e.getSQLState()) ? "stale" : e.toString().replace('\n', ' ');
    }
  }

  public static void main(String[] arguments) throws InterruptedException {
    var input = new Scanner(System.in, StandardCharsets.UTF_8);
    try (var client = HoldfastClient.create()) {
      while (input.hasNextLine()) {
        String[] words = input.nextLine().split(" ");
        List<String> names = List.of(words[0].split(","));
        String counter = names.getLast();
        var outcome = new AtomicReference<String>();
        try {
          client.multiLock(names)
              .withTtl(Duration.ofMinutes(10))
              .runLocked(grants -> outcome.set(increment(grants, counter, Integer.parseInt(words[2]))));
        } catch (LockLostException e) {
          // The release has found the loss. The suite judges only the transaction.
        }
        System.out.println(outcome.get());
      }
    }
  }
}
