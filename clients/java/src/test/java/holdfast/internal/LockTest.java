package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import holdfast.DistributedLock;
import holdfast.DistributedSemaphore;
import holdfast.Grant;
import holdfast.HeldLock;
import holdfast.HeldMultiLock;
import holdfast.HoldfastException;
import holdfast.LockHeldException;
import holdfast.LockLostException;
import holdfast.MultiLock;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Flow;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class LockTest extends NodeFixture {
  @Test
  void workReturnsItsValueOrThrowsItsOwnException() throws Exception {
    assertEquals(name, client.mutex(name).callLocked(Grant::lockName));
    var failure = new IOException("disk full");
    assertSame(
        failure,
        assertThrows(
            IOException.class,
            () ->
                client
                    .mutex(name)
                    .runLocked(grant -> {
                      throw failure;
                    })));
    assertEquals(List.of(), node.holders(name));
  }

  @Test
  void resultThatWouldRunWithoutTheLockIsRejected() throws Exception {
    Flow.Publisher<String> publisher = subscriber -> {};
    var unfinished = new CompletableFuture<String>();
    for (Object lazy :
        List.of(
            Stream.of(1),
            IntStream.of(1),
            publisher,
            unfinished,
            unfinished.minimalCompletionStage(),
            new FutureTask<>(() -> 1))) {
      assertThrows(
          IllegalArgumentException.class, () -> client.mutex(name).callLocked(grant -> lazy));
      assertThrows(
          IllegalArgumentException.class, () -> client.multiLock(name).callLocked(grant -> lazy));
      assertEquals(List.of(), node.holders(name));
    }
    for (Object finished :
        Arrays.asList(
            null,
            List.of(1),
            CompletableFuture.completedFuture(1),
            CompletableFuture.completedStage(1))) {
      assertSame(finished, client.mutex(name).callLocked(grant -> finished));
    }
  }

  @Test
  void busyLockFailsTryLocksAndLimitedWaits() throws Exception {
    DistributedLock mutex = client.mutex(name);
    try (HeldLock lock = mutex.tryAcquire().orElseThrow()) {
      assertEquals(Optional.empty(), mutex.tryAcquire());
      assertFalse(mutex.tryRunLocked(grant -> {}));
      var timeout =
          assertThrows(LockHeldException.class, mutex.withMaxWait(Duration.ofMillis(10))::acquire);
      assertTrue(timeout.getMessage().contains(" 10 ms"), timeout.getMessage());
    }
    assertTrue(mutex.tryRunLocked(grant -> {}));
  }

  @Test
  void tryLockDoesNotHideTheBusyLockOfItsWork() {
    DistributedLock mutex = client.mutex(name).withMaxWait(Duration.ZERO);
    assertThrows(
        LockHeldException.class, () -> mutex.tryRunLocked(grant -> mutex.acquire().close()));
  }

  @Test
  void readersShareATokenAndExcludeWriters() throws Exception {
    long written = client.writeLock(name).callLocked(Grant::writingToken);
    try (HeldLock first = client.readLock(name).acquire();
        HeldLock second = client.readLock(name).acquire()) {
      assertEquals(first.readingToken(), second.readingToken());
      assertTrue(first.readingToken() > written);
      assertThrows(IllegalStateException.class, first::writingToken);
      assertEquals(Optional.empty(), client.writeLock(name).tryAcquire());
    }
  }

  @Test
  void semaphoreCountsPermits() throws Exception {
    DistributedSemaphore semaphore = client.semaphore(name, 3);
    try (HeldLock two = semaphore.withPermits(2).acquire()) {
      assertEquals(Optional.empty(), semaphore.withPermits(2).tryAcquire());
      assertTrue(semaphore.tryRunLocked(grant -> {}));
      assertThrows(IllegalStateException.class, two::readingToken);
      assertEquals(
          "limit_mismatch",
          assertThrows(HoldfastException.class, client.semaphore(name, 4)::acquire).code());
    }
  }

  @Test
  void multiLockGetsAllLocksOrNone() throws Exception {
    MultiLock both = client.multiLock(name + "z", name);
    try (HeldLock one = client.mutex(name).acquire()) {
      assertEquals(Optional.empty(), both.tryAcquire());
      assertEquals(List.of(), node.holders(name + "z"));
    }
    try (HeldMultiLock locks = both.acquire()) {
      assertEquals(both.names(), locks.grants().stream().map(Grant::lockName).toList());
      assertEquals(List.of(locks.grant(name).token()), node.holders(name));
    }
  }

  @Test
  void lossOfOneLockFailsAMultiLockAndReleasesTheOthers() throws Exception {
    MultiLock both = client.multiLock(name + "z", name);
    var lost =
        assertThrows(
            LockLostException.class,
            () -> both.runLocked(locks -> node.breakLock(locks.grant(name))));
    assertEquals(name, lost.lockName());
    assertEquals(Optional.of("broken"), lost.endedBy());
    assertEquals(List.of(), node.holders(name + "z"));
  }

  @Test
  void workCannotWaitForItsOwnLock() throws Exception {
    client
        .readLock(name)
        .runLocked(grant -> {
          assertThrows(IllegalStateException.class, client.mutex(name)::acquire);
          assertThrows(IllegalStateException.class, client.multiLock("other", name)::acquire);
          client.readLock(name).acquire().close();
        });
    client.mutex(name).acquire().close();
  }

  @ParameterizedTest
  @EnumSource(Mode.class)
  void threadThatWaitsBehindItsOwnGrantIsWarnedAndKeepsWaiting(Mode mode) throws Exception {
    DistributedLock lock =
        switch (mode) {
          case EXCLUSIVE -> client.mutex(name);
          case SHARED -> client.readLock(name);
          case PERMITS -> client.semaphore(name, 1);
        };
    try (var log = new LogCapture();
        HeldLock outer = lock.acquire()) {
      // A reader waits only behind a writer.
      DistributedLock rival = mode == Mode.SHARED ? client.writeLock(name) : lock;
      Future<Long> bystander = inThread(() -> rival.callLocked(Grant::token));
      node.awaitQueue(name, 1);
      String warning = Thread.currentThread().getName() + "\" waits for lock \"" + name;
      Future<Long> closer =
          inThread(() -> {
            TestNode.until(() -> log.count(warning) > 0);
            outer.close();
            return bystander.get();
          });
      lock.acquire().close();
      closer.get();
      assertEquals(1, log.count("not reentrant"));
      assertEquals(1, log.count("either another task"));
      assertEquals(1, log.count("or this call is nested"));
    }
  }

  @Test
  void releasedGrantCausesNoWarning() throws Exception {
    client.mutex(name).acquire().close();
    assertFalse(((DefaultClient) client).engine().reentries.warnIfHeld(List.of(name)));
  }

  @Test
  void minimumHoldTimeOutlastsTheRelease() throws Exception {
    client.mutex(name).withMinHold(Duration.ofHours(1)).acquire().close();
    assertEquals(Optional.empty(), client.mutex(name).tryAcquire());
  }

  @Test
  void supplierThatFailsOrHangsLeavesThePreviousKeyInUse() throws Exception {
    var calls = new AtomicInteger();
    var late = new CompletableFuture<String>();
    Supplier<String> keys =
        () ->
            switch (calls.incrementAndGet()) {
              case 1 -> "hf_first";
              case 2 -> "not a key";
              default -> late.join();
            };
    try (var keyed = (DefaultClient) settings().keySupplier(keys).build()) {
      for (long patienceMs : List.of(Waits.FOREVER_MS, Waits.FOREVER_MS, 10L)) {
        assertEquals(
            "Bearer hf_first",
            keyed.engine().transport.headers("", patienceMs).get("Authorization"));
      }
      late.complete("hf_second");
      assertEquals(
          "Bearer hf_second",
          keyed.engine().transport.headers("", Waits.FOREVER_MS).get("Authorization"));
    }
  }

  @Test
  @DisabledOnOs(OS.WINDOWS)
  void hungReadOfAFileBlocksOneThreadAndNoCall(@TempDir Path directory) throws Exception {
    Path file = Files.writeString(directory.resolve("headers"), "X-Team: billing");
    var settings =
        new Settings(
            Map.of("HOLDFAST_ENDPOINTS", node.url, "HOLDFAST_HEADERS_FILE", file.toString()));
    try (var log = new LogCapture();
        var reader = (DefaultClient) settings.build()) {
      Files.delete(file);
      assertEquals(0, new ProcessBuilder("mkfifo", file.toString()).start().waitFor());
      // A read of the pipe hangs while this end is open.
      try (var pipe = new RandomAccessFile(file.toFile(), "rw")) {
        assertTrue(reader.mutex(name).tryRunLocked(grant -> {}));
        TestNode.until(() -> {
          assertEquals("billing", reader.engine().transport.headers("", 0).get("X-Team"));
          return log.count("(HOLDFAST_HEADERS_FILE) " + file + " hangs") == 1;
        });
        assertEquals(
            1,
            Thread.getAllStackTraces().values().stream()
                .filter(stack -> Arrays.toString(stack).contains("Reloader.get"))
                .count());
        Files.delete(file);
        Files.writeString(file, "X-Team: sales");
      }
      TestNode.until(() -> reader.engine().transport.headers("", 0).containsValue("sales"));
    }
  }
}
