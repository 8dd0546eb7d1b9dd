package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** How long a shutdown hook waits for work, after {@link System#exit} and after a signal. */
class ExitTest extends NodeFixture {
  /** A {@link FailingProgram} whose work has started. */
  private final class Program implements AutoCloseable {
    final Process process;
    final String lock;

    Program(String recipe, String hook, long graceMs) throws IOException {
      process = startProgram(FailingProgram.class, name, recipe, hook, Long.toString(graceMs));
      lock = awaitLine("holding ");
    }

    /** Returns the rest of the next line with the prefix. */
    String awaitLine(String prefix) throws IOException {
      while (true) {
        String line = process.inputReader().readLine();
        assertNotNull(line, "the program has ended");
        if (line.startsWith(prefix)) {
          return line.substring(prefix.length());
        }
      }
    }

    /** Sends a command, or SIGTERM. */
    void send(String command) throws IOException {
      if (command.equals("SIGTERM")) {
        process.toHandle().destroy();
      } else {
        process.outputWriter().write(command + "\n");
        process.outputWriter().flush();
      }
    }

    String awaitExit() throws InterruptedException {
      assertTrue(process.waitFor(1, TimeUnit.MINUTES), "the program has not exited");
      return process.inputReader().lines().collect(Collectors.joining("\n"));
    }

    @Override
    public void close() {
      process.destroyForcibly();
    }
  }

  /** The encoding of a JVM's arguments depends on the locale. */
  @BeforeEach
  void chooseAsciiName() {
    name = UUID.randomUUID().toString();
  }

  private long heldMs() throws Exception {
    List<Json> holders = node.read(Names.lockPath(name)).objects("holders");
    assertFalse(holders.isEmpty(), "the run has ended");
    return holders.getFirst().number("heldMs");
  }

  @ParameterizedTest
  @CsvSource({
    "lock, client, exit in a virtual thread",
    "session, session, exit",
    "session, client, exit in the work",
    "leader, termination, exit",
    "nested, worker, exit",
    "partitions, worker, exit",
    "partitions, client, exit in the work",
    "run, worker, exit",
    "run with drain, client, exit in the work"
  })
  void exitEndsTheProcessAndKeepsTheLockOfBlockedWork(String recipe, String hook, String command)
      throws Exception {
    try (var program = new Program(recipe, hook, 0)) {
      program.send(command);
      String output = program.awaitExit();
      assertEquals(FailingProgram.STATUS, program.process.exitValue(), output);
      assertEquals(1, node.holders(program.lock).size());
      // The code would be lock_lost if closing had ended the renewals.
      assertTrue(output.contains("signal: closed"), output);
      assertTrue(output.contains("leaves lock " + program.lock), output);
    }
  }

  @Test
  void exitAfterASignalIsReportedAndEndsTheProcess() throws Exception {
    try (var program = new Program("leader", "client within an hour", 0)) {
      program.send("SIGTERM");
      program.awaitLine("closing");
      program.send("exit");
      String output = program.awaitExit();
      assertTrue(output.contains("thread \"consumer\" has called System.exit at "), output);
      assertTrue(output.contains("FailingProgram.exit(FailingProgram.java:"), output);
      assertTrue(output.contains("released: false"), output);
      assertEquals(1, node.holders(name).size());
    }
  }

  @Test
  void exitInAQueueListenerEndsTheProcess() throws Exception {
    try (var program = new Program("listener", "session", 0)) {
      program.send("exit in the work");
      program.awaitExit();
    }
  }

  @Test
  void exitInterruptsARunWithoutADrainTime() throws Exception {
    try (var program = new Program("obedient run", "worker", 0)) {
      program.send("exit");
      program.awaitExit();
      assertNotEquals("done", node.runState(name));
    }
  }

  @ParameterizedTest
  @CsvSource({"lock, client", "session, session", "partitions, worker"})
  void workThatReturnsWithinTheGracePeriodReleasesItsLock(String recipe, String hook)
      throws Exception {
    try (var program = new Program(recipe, hook, TimeUnit.HOURS.toMillis(1))) {
      program.send("exit");
      program.awaitLine("holdfast: thread \"consumer\" has called System.exit");
      assertEquals(1, node.holders(program.lock).size());
      program.send("return");
      program.awaitExit();
      assertEquals(List.of(), node.holders(program.lock));
    }
  }

  @ParameterizedTest
  @CsvSource({
    "run, client, SIGTERM",
    "run with drain, worker, exit",
    "run, client within an hour, exit"
  })
  void drainOutlastsTheGracePeriodAfterASignalOrIfItIsExplicit(
      String recipe, String hook, String command) throws Exception {
    try (var program = new Program(recipe, hook, 0)) {
      program.send(command);
      program.awaitLine("holdfast: waiting ");
      long heldBefore = heldMs();
      TestNode.until(() -> heldMs() > heldBefore + 1500);
      program.send("return");
      program.awaitExit();
      assertEquals("done", node.runState(name));
    }
  }
}
