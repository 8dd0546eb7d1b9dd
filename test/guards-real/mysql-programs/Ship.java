import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.Statement;
import javax.sql.DataSource;

/** Ships an order. The arguments are a JDBC URL and a token. */
public class Ship {
  // THE RECIPE

  public static void main(String[] arguments) throws Exception {
    var database = new HikariDataSource();
    database.setJdbcUrl(arguments[0]);
    database.setUsername("app");
    database.setMaximumPoolSize(1);
    withGuard(database, "orders", Long.parseLong(arguments[1]), connection -> {
      try (Statement update = connection.createStatement()) {
        update.execute("UPDATE orders SET state = 'shipped' WHERE id = 17");
      }
    });
  }
}
