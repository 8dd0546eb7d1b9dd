package workers;

import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** Gives the Spring Boot example the drill's work instead of its own. */
@Configuration
class JobsConfiguration {
  @Bean
  Jobs jobs(Billing billing) {
    return new Jobs(billing::bill);
  }
}
