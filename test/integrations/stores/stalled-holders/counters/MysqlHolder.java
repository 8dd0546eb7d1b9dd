import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashSet;
import java.util.List;
import java.util.Scanner;
import java.util.Set;
import javax.sql.DataSource;

/** Increments a counter for each line of input. */
public class MysqlHolder {
  // THE RECIPE

  static void increment(DataSource database, String resource, long token, int amount) throws Exception {
    withGuard(database, resource, token, connection -> {
      int value;
      try (var select = connection.prepareStatement("SELECT value FROM counters WHERE name = ?")) {
        select.setString(1, resource);
        var rows = select.executeQuery();
        rows.next();
        value = rows.getInt(1);
      }
      if (amount == 0) {
        return;
      }
      try (var update = connection.prepareStatement("UPDATE counters SET value = ? WHERE name = ?")) {
        update.setInt(1, value + amount);
        update.setString(2, resource);
        update.execute();
      }
      if (amount < 0) {
        throw new InterruptedException("the work failed");
      }
    });
  }

  public static void main(String[] arguments) {
    var database = new HikariDataSource();
    database.setJdbcUrl(System.getenv("JDBC_URL"));
    database.setUsername("holder");
    database.setMaximumPoolSize(1);
    var input = new Scanner(System.in);
    while (input.hasNext()) {
      try {
        increment(database, input.next(), input.nextLong(), input.nextInt());
        System.out.println("acknowledged");
      } catch (Exception e) {
        boolean isStale = e instanceof SQLException rejection && "LK412".equals(rejection.getSQLState());
        System.out.println(isStale ? "stale" : e.toString().replace('\n', ' '));
      }
    }
  }
}
