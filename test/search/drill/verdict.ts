// Judges an application by its database. Each query returns the rows that violate a promise of the manual.
import type { Database } from './database.ts'

const invariants = {
  'a transaction is partial, or had its effect twice': `
    SELECT id, count(invoice) AS charges FROM invoices LEFT JOIN charges ON invoice = id
    GROUP BY id HAVING count(invoice) <> 1
    UNION ALL
    SELECT invoice, 0 FROM receipts WHERE invoice NOT IN (SELECT id FROM invoices)`,

  'finished work had no effect': `
    SELECT * FROM ledger WHERE event = 'finished' AND invoice NOT IN (SELECT id FROM invoices)`,

  'a write follows one with a higher token': `
    WITH writes AS (
      SELECT id, fencing_token AS token, position FROM invoices
      UNION ALL
      SELECT id, fencing_token, charges.position FROM charges JOIN invoices ON invoice = id
    ), ordered AS (
      SELECT *, max(token) OVER (PARTITION BY lock ORDER BY position) AS highest
      FROM writes JOIN (SELECT DISTINCT lock, token FROM ledger) AS grants USING (token)
    )
    SELECT * FROM ordered WHERE token < highest`,

  // Only a stalled holder can outlive its lease. No work here ignores a stop for as long as its lease lasts.
  'work overlaps other work under the same lock': `
    WITH ordered AS (
      SELECT *, lead(first_line) OVER (PARTITION BY lock ORDER BY first_line) AS next_start,
        max(token) OVER (PARTITION BY lock ORDER BY first_line) AS highest
      FROM work WHERE NOT is_during('frozen', replica, during)
    )
    SELECT * FROM ordered WHERE next_start < last_line OR token < highest`,

  'a run is early': `
    SELECT * FROM ledger WHERE event = 'started'
      AND (lock LIKE '%/yearly' OR CASE WHEN lock LIKE '%/report' THEN time < milliseconds(invoice::timestamptz) END)`,

  'a harmless event stopped work, repeated a run, or moved a leader or partition': `
    WITH ordered AS (
      SELECT work.*, lag(token) OVER locks AS previous_token, lag(invoice) OVER locks AS previous_invoice
      FROM work JOIN periods ON kind = 'harmless' AND periods.during @> upper(work.during)
      WINDOW locks AS (PARTITION BY periods.during, lock ORDER BY first_line)
    )
    SELECT * FROM ordered WHERE last_event IN ('failed', 'interrupted') OR invoice = previous_invoice
      OR (lock ~ '/leader$|/partitions/' AND token <> previous_token)`,
}

async function violations(database: Database, title: string, sql: string, values: readonly unknown[] = []) {
  const rows = await database.query(sql, values)
  return rows.slice(0, 3).map((row) => `${title} (${rows.length} in all): ${JSON.stringify(row)}`)
}

/** Checks what must hold at every moment. */
export async function brokenInvariants(database: Database): Promise<readonly string[]> {
  const found: string[] = []
  for (const [title, sql] of Object.entries(invariants)) found.push(...(await violations(database, title, sql)))
  return found
}

/** The recipes wait for the current batch of each partition, so its outcome must be its last record. */
export function abandonedBatches(database: Database, replica: string): Promise<readonly string[]> {
  const sql = `SELECT * FROM work
    WHERE replica = $1 AND lock LIKE '%/partitions/%' AND last_event IN ('started', 'waiting')`
  return violations(database, 'a shutdown abandoned a batch', sql, [replica])
}

/** Returns the run that a replica was executing when it was told to stop, unless that run has finished. */
export function undrainedRuns(
  database: Database,
  { replica, stoppedAt }: { replica: string; stoppedAt: number },
): Promise<readonly string[]> {
  const sql = `SELECT * FROM work
    WHERE replica = $1 AND lock LIKE '%/report' AND during @> $2::bigint AND last_event <> 'finished'`
  return violations(database, 'a shutdown stopped a run within its drain time', sql, [replica, stoppedAt])
}

export function unstartedReplicas(database: Database, replicas: readonly string[]): Promise<readonly string[]> {
  const sql = "SELECT unnest($1::text[]) AS replica EXCEPT SELECT replica FROM ledger WHERE event = 'started'"
  return violations(database, 'a replica has never started any work', sql, [replicas])
}

/** Returns the workers that have committed no work that they started since a time. One replica suffices for a job or leader. */
export function idleWorkers(
  database: Database,
  { replicas, since }: { replicas: readonly string[]; since: number },
): Promise<readonly string[]> {
  const sql = `
    WITH expected (worker, name) AS (
      SELECT * FROM unnest($1::text[]) AS worker, unnest(ARRAY['%/partitions/%', '%/section']) AS name
      UNION ALL
      SELECT '%', unnest(ARRAY['%/partitions/0', '%/partitions/1', '%/leader', '%/report'])
    )
    SELECT * FROM expected WHERE NOT EXISTS (
      SELECT FROM ledger JOIN invoices ON id = invoice AND fencing_token = token
      WHERE time > $2 AND event = 'started' AND replica LIKE worker AND lock LIKE name
    )`
  return violations(database, 'a worker makes no progress', sql, [replicas, since])
}

/** Every replica has a partition and enters critical sections. The leader and the job may be at another replica. */
export function unstalledWorkers(
  database: Database,
  { replica, since }: { replica: string; since: number },
): Promise<readonly string[]> {
  const sql = `
    SELECT name FROM unnest(ARRAY['%/partitions/%', '%/section']) AS name WHERE NOT EXISTS (
      SELECT FROM ledger WHERE time >= $2 AND event = 'stalled' AND replica = $1 AND lock LIKE name
    )`
  return violations(database, 'a worker does not stall', sql, [replica, since])
}

/** Returns the stalled work whose token is not yet stale, because no later holder of its lock has committed. */
export function missingSuccessors(database: Database): Promise<readonly string[]> {
  const sql = `
    SELECT * FROM ledger AS stall WHERE event = 'stalled' AND NOT EXISTS (
      SELECT FROM ledger WHERE event = 'finished' AND lock = stall.lock AND token > stall.token
    )`
  return violations(database, 'stalled work has no successor', sql)
}

/** Returns the work that stalled in a ledger's first lines and was not rejected. Any other failure would prove no fencing. */
export function unfencedWork(database: Database, { lineCount }: { lineCount: number }): Promise<readonly string[]> {
  const sql = `
    SELECT replica, invoice, lock, token, array_agg(event ORDER BY line) AS events
    FROM ledger WHERE event IN ('stalled', 'rejected', 'failed', 'finished') GROUP BY replica, invoice, lock, token
    HAVING bool_or(event = 'stalled' AND line <= $1)
      AND array_agg(event ORDER BY line) <> '{stalled, rejected, failed}'`
  return violations(database, 'the guard has not rejected a former holder', sql, [lineCount])
}

/** Python collects abandoned sessions at most once a minute, so work that fails around or after a collection must wait for the next. */
export function openTransactions(database: Database, { since }: { since: number }): Promise<readonly string[]> {
  const sql = `
    SELECT application_name, xact_start, state, query FROM pg_stat_activity
    WHERE datname = current_database() AND backend_type = 'client backend' AND milliseconds(xact_start) < $1
      AND NOT EXISTS (
        SELECT FROM ledger AS collection JOIN ledger AS failure USING (replica)
        WHERE replica = application_name AND collection.event = 'collected' AND failure.event = 'failed'
          AND collection.time > milliseconds(now() - interval '65 s') AND failure.time > collection.time - 2000
          AND xact_start > now() - interval '2 min'
      )`
  return violations(database, 'a transaction stays open', sql, [since])
}

/** Returns the runs between the first and the last executed one that had no effect, and that no replica has reported. */
export function unreportedRuns(
  database: Database,
  { log, periodSeconds }: { log: string; periodSeconds: number },
): Promise<readonly string[]> {
  const sql = `
    WITH executed AS (
      SELECT id::timestamptz AS due FROM invoices WHERE id ~ '^[\\d-]+T[\\d:]+Z$'
    ), reported AS (
      SELECT run[1]::timestamptz AS first, coalesce(run[2], run[1])::timestamptz AS last
      FROM regexp_matches($1, '/report (?:may have )?missed (?:run|(?:more than )?\\d+ runs from) (\\S+Z)(?: to (\\S+Z))?', 'g') AS run
    )
    SELECT due
    FROM generate_series((SELECT min(due) FROM executed), (SELECT max(due) FROM executed), $2 * interval '1 s') AS due
    WHERE due NOT IN (TABLE executed) AND NOT EXISTS (SELECT FROM reported WHERE due BETWEEN first AND last)
    UNION ALL
    SELECT NULL WHERE NOT EXISTS (TABLE executed)`
  return violations(database, 'a due run was neither executed nor reported', sql, [log, periodSeconds])
}

/** Compares the numbers of critical sections in two periods of the same length. A few are too few to compare. */
export function lostThroughput(
  database: Database,
  { controlEnd, end, lengthMs }: { controlEnd: number; end: number; lengthMs: number },
): Promise<readonly string[]> {
  const sql = `
    WITH counts AS (
      SELECT count(*) FILTER (WHERE $1 - time BETWEEN 0 AND $3) AS before,
        count(*) FILTER (WHERE $2 - time BETWEEN 0 AND $3) AS after
      FROM ledger WHERE event = 'finished' AND lock LIKE '%/section'
    )
    SELECT * FROM counts WHERE before >= 10 AND after * 2 < before`
  return violations(database, 'less than half of the throughput is left', sql, [controlEnd, end, lengthMs])
}
