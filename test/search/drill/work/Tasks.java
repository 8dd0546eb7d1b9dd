package workers;

import com.zaxxer.hikari.HikariDataSource;
import holdfast.*;
import java.sql.Connection;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import javax.sql.DataSource;

/** The application without a framework. The drill inserts its recipe and its transaction. */
class Tasks {
  private static final HikariDataSource POOL = new HikariDataSource();
  private static final Jobs jobs = new Jobs((grant, invoice) -> bill(POOL, grant, invoice));

  static {
    POOL.setJdbcUrl(System.getenv("SPRING_DATASOURCE_URL"));
    POOL.setMinimumIdle(1);
  }

  // THE RECIPE

  // THE TRANSACTION

  static void report(ScheduledRun run) throws Exception {
    jobs.report(run);
  }

  static void consume(Partition partition) throws Exception {
    jobs.consume(partition);
  }
}
