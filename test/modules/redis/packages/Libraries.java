// Uses ShedLock and Spring Integration on Lettuce and on Jedis, with their default settings.
// MODE is `steps` or `contend`. libraries.go prints the same kinds of lines.
import ch.qos.logback.classic.LoggerContext;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.provider.redis.spring.RedisLockProvider;
import org.slf4j.LoggerFactory;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.data.redis.connection.RedisConnectionFactory;
import org.springframework.data.redis.connection.RedisSentinelConfiguration;
import org.springframework.data.redis.connection.jedis.JedisConnectionFactory;
import org.springframework.data.redis.connection.lettuce.LettuceConnectionFactory;
import org.springframework.integration.redis.util.RedisLockRegistry;
import org.springframework.integration.redis.util.RedisLockRegistry.RedisLockType;

public class Libraries {
  static final Duration LONG = Duration.ofSeconds(10);
  static final Duration SHORT = Duration.ofMillis(100);

  interface Action {
    void run() throws Exception;
  }

  public static void main(String[] args) throws Exception {
    ((LoggerContext) LoggerFactory.getILoggerFactory()).stop();
    var addresses = Set.copyOf(List.of("127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"));
    var sentinels = new RedisSentinelConfiguration("holdfast", addresses);
    Supplier<RedisConnectionFactory> lettuce = () -> {
      var factory = new LettuceConnectionFactory(sentinels);
      factory.afterPropertiesSet();
      return factory;
    };
    Supplier<RedisConnectionFactory> jedis = () -> {
      var factory = new JedisConnectionFactory(sentinels);
      factory.afterPropertiesSet();
      return factory;
    };
    if (System.getenv("MODE").equals("steps")) {
      steps("Lettuce", lettuce.get());
      steps("Jedis", jedis.get());
    } else {
      contend("Lettuce", lettuce.get(), lettuce.get());
      contend("Jedis", jedis.get(), jedis.get());
      System.in.read();
    }
    System.exit(0);
  }

  static void steps(String driver, RedisConnectionFactory redis) throws Exception {
    shedLockSteps(driver + "/ShedLock", new RedisLockProvider(redis));
    shedLockSteps(driver + "/safeUpdate", new RedisLockProvider.Builder(redis).safeUpdate(true).build());
    for (var type : RedisLockType.values())
      registrySteps(driver + "/" + type, registry(redis, type), registry(redis, type));
  }

  static void shedLockSteps(String name, LockProvider provider) throws Exception {
    var first = lock(provider, name, LONG, Duration.ZERO).orElseThrow();
    step(name, "rival acquires", () -> lock(provider, name, LONG, Duration.ZERO).isPresent());
    first.extend(LONG, Duration.ZERO).orElseThrow().unlock();
    lock(provider, name, LONG, LONG).orElseThrow().unlock();
    step(name, "rival acquires within lockAtLeastFor", () -> lock(provider, name, LONG, Duration.ZERO).isPresent());

    var expiring = name + "/expiring";
    var expired = lock(provider, expiring, SHORT, Duration.ZERO).orElseThrow();
    while (lock(provider, expiring, LONG, Duration.ZERO).isEmpty()) Thread.sleep(20);
    expired.unlock();
    step(name, "late release frees the next holder's lock", () -> lock(provider, expiring, LONG, LONG).isPresent());
  }

  static void registrySteps(String name, RedisLockRegistry own, RedisLockRegistry rival) throws Exception {
    var lock = own.obtain(name);
    step(name, "acquire", lock::tryLock);
    step(name, "rival acquires", rival.obtain(name)::tryLock);
    action(name, "renew", () -> own.renewLock(name));
    action(name, "release", lock::unlock);
    step(name, "rival acquires after the release", rival.obtain(name)::tryLock);

    var expiring = name + "/expiring";
    own.obtain(expiring).lock(SHORT);
    step(name, "rival acquires after the expiry", () -> rival.obtain(expiring).tryLock(1, TimeUnit.SECONDS));
    action(name, "late renewal", () -> own.renewLock(expiring));
    action(name, "late release", own.obtain(expiring)::unlock);
  }

  /** Each connection factory stands for one instance of an application. */
  static void contend(String driver, RedisConnectionFactory... instances) {
    var shedLock = new Section(driver + "/ShedLock");
    var safeUpdate = new Section(driver + "/safeUpdate");
    var spinLock = new Section(driver + "/SPIN_LOCK");
    for (var redis : instances) {
      shedLock.contendWith(new RedisLockProvider(redis));
      safeUpdate.contendWith(new RedisLockProvider.Builder(redis).safeUpdate(true).build());
      var registry = new RedisLockRegistry(redis, "mutex");
      spinLock.repeat(() -> registry.executeLocked(spinLock.lockName(), spinLock::work));
    }
  }

  record Section(String name, AtomicInteger holders) {
    Section(String name) {
      this(name, new AtomicInteger());
    }

    /** Differs from the names of the steps, which leave locks held. */
    String lockName() {
      return name + "/contended";
    }

    void work() throws InterruptedException {
      System.out.println(name + (holders.incrementAndGet() == 1 ? " held" : " overlap"));
      Thread.sleep(50);
      holders.decrementAndGet();
    }

    void contendWith(LockProvider provider) {
      repeat(() -> {
        var lock = lock(provider, lockName(), LONG, Duration.ZERO);
        if (lock.isEmpty()) return;
        work();
        lock.get().unlock();
      });
    }

    void repeat(Action attempt) {
      new Thread(() -> {
        for (;;) {
          try {
            Thread.sleep(20);
            attempt.run();
          } catch (Exception error) {
            System.out.println(name + " error " + describe(error));
          }
        }
      }).start();
    }
  }

  static Optional<SimpleLock> lock(LockProvider provider, String name, Duration atMost, Duration atLeast) {
    return provider.lock(new LockConfiguration(Instant.now(), name, atMost, atLeast));
  }

  static RedisLockRegistry registry(RedisConnectionFactory redis, RedisLockType type) {
    var registry = new RedisLockRegistry(redis, "mutex");
    registry.setRedisLockType(type);
    return registry;
  }

  static void action(String name, String title, Action action) {
    step(name, title, () -> {
      action.run();
      return "done";
    });
  }

  static void step(String name, String title, Callable<Object> call) {
    Object result;
    try {
      result = call.call();
    } catch (Exception error) {
      result = describe(error);
    }
    System.out.println(name + " " + title + ": " + result);
  }

  static String describe(Exception error) {
    var cause = NestedExceptionUtils.getMostSpecificCause(error);
    return cause.getClass().getSimpleName() + ": " + cause.getMessage();
  }
}
