import static org.junit.jupiter.api.Assertions.assertThrows;

import holdfast.*;
import holdfast.testing.StubLock;
import java.sql.*;
import java.time.*;
import java.util.List;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.postgresql.ds.PGSimpleDataSource;

/** Calls the methods of the guide, which the test inserts. Its workers run until stdin ends. */
public class Guide {
  // THE GUIDE'S CODE

  static void importFiles(Grant grant) {
    grant.ensureActive();
  }

  public static void main(String[] args) throws Exception {
    new Guide().lostLockStopsTheWork();
    var database = new PGSimpleDataSource();
    database.setUrl(System.getenv("SPRING_DATASOURCE_URL"));
    try (var client = HoldfastClient.create()) {
      importAll(client, List.of("a.csv"));
      Grant former = client.mutex("orders").callLocked(grant -> grant);
      client.mutex("orders").runLocked(grant -> ship(database, grant, 1));
      var rejection = assertThrows(SQLException.class, () -> ship(database, former, 2));
      System.out.println("former holder: " + rejection.getSQLState());
      campaign(client, "10.0.0.7");
      startJobs(client);
      System.in.readAllBytes();
    }
  }
}
