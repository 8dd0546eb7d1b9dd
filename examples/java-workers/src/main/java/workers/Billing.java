package workers;

import holdfast.Grant;
import java.io.IOException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

/** Creates an invoice and its charge in one fenced, idempotent transaction. */
@Service
class Billing {
  private final JdbcTemplate jdbc;

  Billing(JdbcTemplate jdbc) {
    this.jdbc = jdbc;
  }

  // Without rollbackFor, Spring would commit the first half of interrupted work.
  @Transactional(rollbackFor = Exception.class)
  public void bill(Grant grant, String invoice) throws IOException, InterruptedException {
    jdbc.queryForList("SELECT holdfast_guard_transaction(?, ?, '30s')", grant.lockName(), grant.writingToken());
    if (jdbc.update("INSERT INTO invoices VALUES (?, ?) ON CONFLICT DO NOTHING", invoice, grant.writingToken()) == 1) {
      jdbc.update("INSERT INTO charges VALUES (?, ?)", invoice, Prices.fetch(invoice));
    }
  }
}
