import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import javax.sql.DataSource;

/** Stalls after the first row of a streamed result. The arguments are a JDBC URL, a resource and a fetch size. */
public class StreamingHolder {
  // THE RECIPE

  public static void main(String[] arguments) throws Exception {
    var database = new HikariDataSource();
    database.setJdbcUrl(arguments[0]);
    database.setUsername("app");
    database.setMaximumPoolSize(1);
    withGuard(database, arguments[1], 33, connection -> {
      Statement select = connection.createStatement();
      select.setFetchSize(Integer.parseInt(arguments[2]));
      select.executeQuery(String.join(" UNION ALL ", Collections.nCopies(64, "SELECT REPEAT('x', 1000000)"))).next();
      System.out.println("stalled");
      System.in.read();
    });
  }
}
