import com.zaxxer.hikari.HikariDataSource;
import holdfast.Grant;
import holdfast.testing.StubLock;
import java.io.IOException;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashSet;
import java.util.List;
import java.util.Scanner;
import java.util.Set;
import javax.sql.DataSource;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;

/** Runs the recipe that the first argument names for each line of input. */
public class Holder {
  static final HikariDataSource database = new HikariDataSource();
  static final JdbcTemplate jdbc = new JdbcTemplate(database);

  /** The grant under which the JDBC recipe runs. It is null with Spring, whose nested calls share a transaction. */
  static Grant jdbcGrant;

  static void checkNestedCall() {
    try {
      bill(database, jdbcGrant, "nested");
    } catch (Exception e) {
      if (String.valueOf(e.getMessage()).startsWith("nested transaction")) {
        return;
      }
    }
    throw new IllegalStateException("a nested call was not rejected");
  }

  static class Prices {
    static int fetch(String invoice) throws IOException, InterruptedException {
      if (jdbcGrant != null) {
        checkNestedCall();
      }
      return jdbc.queryForObject("SELECT price(?)", Integer.class, invoice);
    }
  }

  @EnableTransactionManagement
  public static class Billing {
    // THE SPRING RECIPE
  }

  // THE JDBC RECIPE

  public static void main(String[] arguments) {
    database.setJdbcUrl(System.getenv("JDBC_URL"));
    database.setMaximumPoolSize(2);
    var context = new AnnotationConfigApplicationContext();
    context.registerBean(JdbcTransactionManager.class, () -> new JdbcTransactionManager(database));
    context.register(Billing.class);
    context.refresh();
    var input = new Scanner(System.in);
    while (input.hasNext()) {
      Grant grant = new StubLock(input.next(), input.nextLong());
      String invoice = grant.lockName() + " " + input.next();
      try {
        if (arguments[0].equals("Spring")) {
          context.getBean(Billing.class).bill(grant, invoice);
        } else {
          jdbcGrant = grant;
          bill(database, grant, invoice);
        }
        System.out.println("acknowledged");
      } catch (Exception e) {
        System.out.println(isStale(e) ? "stale" : e.toString().replace('\n', ' '));
      }
    }
  }

  static boolean isStale(Throwable error) {
    if (error instanceof SQLException rejection && "LK412".equals(rejection.getSQLState())) {
      return true;
    }
    return error != null && isStale(error.getCause());
  }
}
