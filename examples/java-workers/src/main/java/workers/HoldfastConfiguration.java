package workers;

import holdfast.HoldfastClient;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;

/** Provides the client, which reads HOLDFAST_ENDPOINTS. Spring closes it at shutdown. */
@Configuration
class HoldfastConfiguration {
  @Bean
  HoldfastClient holdfastClient() {
    return HoldfastClient.create();
  }
}
