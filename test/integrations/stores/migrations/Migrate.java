import java.nio.file.Files;
import java.nio.file.Path;
import org.flywaydb.core.Flyway;

/** Runs a file of SQL as a Flyway migration. The arguments are a JDBC URL, the file, and an empty directory. */
public class Migrate {
  public static void main(String[] arguments) throws Exception {
    Path directory = Path.of(arguments[2]);
    Files.copy(Path.of(arguments[1]), directory.resolve("V1__holdfast_guard.sql"));
    Flyway.configure().dataSource(arguments[0], "root", "").locations("filesystem:" + directory).load().migrate();
  }
}
