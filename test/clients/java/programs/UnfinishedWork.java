import holdfast.HoldfastClient;
import holdfast.JobRun;
import holdfast.Work;
import java.util.concurrent.CompletableFuture;
import javax.sql.DataSource;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;

/** Runs jobs whose work fails too late to fail its run, each followed by the manual's correction. */
@EnableAsync
@EnableTransactionManagement
public class UnfinishedWork {
  /** The table has a deferred constraint, so each transaction fails when it commits. */
  public static class Invoices {
    private final JdbcTemplate jdbc;

    Invoices(DataSource source) {
      jdbc = new JdbcTemplate(source);
    }

    @Transactional
    public void store() {
      jdbc.update("INSERT INTO invoices VALUES (1), (1)");
    }

    @Async
    @Transactional
    public void storeAsync() {
      store();
    }

    @Transactional
    public void storeAndMarkDone(JobRun run) throws InterruptedException {
      store();
      run.markDone();
    }
  }

  @Bean
  DataSource dataSource() {
    return new DriverManagerDataSource(System.getenv("JDBC_URL"));
  }

  @Bean
  DataSourceTransactionManager transactionManager(DataSource source) {
    return new DataSourceTransactionManager(source);
  }

  @Bean
  Invoices invoices(DataSource source) {
    return new Invoices(source);
  }

  public static void main(String[] args) {
    try (var context = new AnnotationConfigApplicationContext(UnfinishedWork.class);
        var client = HoldfastClient.create()) {
      Invoices invoices = context.getBean(Invoices.class);
      attempt(client, "future", run -> CompletableFuture.runAsync(invoices::store));
      attempt(client, "awaited future", run -> CompletableFuture.runAsync(invoices::store).get());
      attempt(client, "async method", run -> invoices.storeAsync());
      attempt(client, "plain method", run -> invoices.store());
      attempt(client, "done before the commit", invoices::storeAndMarkDone);
      attempt(
          client,
          "done after the commit",
          run -> {
            invoices.store();
            run.markDone();
          });
    }
  }

  private static void attempt(HoldfastClient client, String job, Work<JobRun, Exception> work) {
    try {
      client.job(job).runOnce("first", work);
    } catch (Exception error) {
      System.err.println(job + ": " + error);
    }
  }
}
