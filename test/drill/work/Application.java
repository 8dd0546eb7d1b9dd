import holdfast.*;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.annotation.*;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.Transactional;

/** The Spring Boot application. The drill inserts its recipe and its transaction. */
@EnableAutoConfiguration
@Import({HoldfastConfiguration.class, Workers.class, Billing.class})
public class Application {
  public static void main(String[] args) {
    SpringApplication.run(Application.class, "--spring.main.banner-mode=off", "--logging.level.root=warn");
  }

  @Bean
  Jobs jobs(Billing billing) {
    return new Jobs(billing::bill);
  }
}

class Billing {
  private final JdbcTemplate jdbc;

  Billing(JdbcTemplate jdbc) {
    this.jdbc = jdbc;
  }

  // THE TRANSACTION
}

// THE RECIPE
