// Runs a Java program of the manual as a Spring Boot application. programs.ts appends its class `Invoices` to this file.
import java.io.StringReader;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import net.javacrumbs.shedlock.spring.annotation.EnableSchedulerLock;
import net.javacrumbs.shedlock.spring.annotation.SchedulerLock;
import net.javacrumbs.shedlock.support.KeepAliveLockProvider;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.integration.redis.util.RedisLockRegistry;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;

@EnableAutoConfiguration
public class Application {
  static final CountDownLatch finished = new CountDownLatch(1);

  public static void main(String[] args) throws Exception {
    // Spring must find the classes that the source launcher has compiled.
    Thread.currentThread().setContextClassLoader(Application.class.getClassLoader());
    var properties = new Properties();
    properties.load(new StringReader("""
        PROPERTIES
        # Jedis brings the library for pools, which an application on Lettuce does not have.
        spring.data.redis.lettuce.pool.enabled=false
        """));
    var application = new SpringApplication(Application.class, Invoices.class);
    application.setDefaultProperties(properties);
    var context = application.run();
    finished.await();
    // Closing the context waits for a scheduled task, and so for its release.
    System.exit(SpringApplication.exit(context));
  }

  static void readLine() {
    new Scanner(System.in).nextLine();
    finished.countDown();
  }
}
