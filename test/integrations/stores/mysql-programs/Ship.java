import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import javax.sql.DataSource;

/** Ships an order, and checks that a nested call is rejected. The arguments are a JDBC URL and a token. */
public class Ship {
  // THE RECIPE

  public static void main(String[] arguments) throws Exception {
    var database = new HikariDataSource();
    database.setJdbcUrl(arguments[0]);
    database.setUsername("app");
    database.setMaximumPoolSize(1);
    withGuard(database, "orders", Long.parseLong(arguments[1]), connection -> {
      try {
        withGuard(database, "orders", 1, inner -> {});
        throw new AssertionError("the nested call was accepted");
      } catch (IllegalStateException nested) {
        // The outer transaction goes on.
      }
      try (Statement update = connection.createStatement()) {
        update.execute("UPDATE orders SET state = 'shipped' WHERE id = 17");
      }
    });
  }
}
