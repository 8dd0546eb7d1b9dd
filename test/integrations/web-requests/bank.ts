// The cluster and the database behind the programs of docs/guides/web-requests.md. The database counts every committed
// change of a balance, so a lost update shows as a difference. A test can also pause commits.
import type pg from 'pg'
import type { Test } from 'tap'
import { LockClient } from '../../../src/client/index.ts'
import { installPostgresGuard } from '../../../src/guard/index.ts'
import { startPostgres } from '../../support/stores/postgres-server.ts'
import { ProcessCluster, until } from '../../support/processes/process-cluster.ts'
import type { ClusterNode } from '../../support/processes/process-cluster.ts'
import { printed } from './program.ts'

/** A deferred trigger runs during the commit, so it pauses every framework at the same step. */
const audit = `
CREATE TABLE writes (account bigint NOT NULL);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  PERFORM pg_advisory_xact_lock_shared(NEW.id);
  INSERT INTO writes VALUES (NEW.id);
  RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER audit AFTER UPDATE ON accounts INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION audit()`

export interface Account {
  readonly id: number
  readonly lockName: string
}

export class Bank {
  readonly client: LockClient
  readonly endpoint: string
  readonly databaseUrl: string
  readonly database: pg.Client
  readonly #node: ClusterNode
  #lastId = 0

  private constructor(node: ClusterNode, databaseUrl: string, database: pg.Client) {
    this.#node = node
    this.client = new LockClient({ endpoints: [node.url], ttlMs: 600_000 })
    this.endpoint = node.url
    this.databaseUrl = databaseUrl
    this.database = database
  }

  static async start(t: Test): Promise<Bank> {
    const postgres = await startPostgres(t)
    const database = await postgres.connect()
    await installPostgresGuard(database)
    await database.query(printed('The example', 'sql'))
    await database.query(audit)
    const cluster = await ProcessCluster.start(t, 1)
    const bank = new Bank(cluster.node('n1'), postgres.url, database)
    t.teardown(() => bank.client.close())
    return bank
  }

  async openAccount(balance = 0): Promise<Account> {
    const id = ++this.#lastId
    await this.database.query('INSERT INTO accounts VALUES ($1, $2)', [id, balance])
    return { id, lockName: `accounts/${id}` }
  }

  /** Every deposit is 1, so both numbers are equal unless an update was lost. */
  async totals({ id }: Account): Promise<{ balance: number; writes: number }> {
    const query =
      'SELECT balance, (SELECT count(*)::int FROM writes WHERE account = id) AS writes FROM accounts WHERE id = $1'
    return (await this.database.query(query, [id])).rows[0]
  }

  async duringOutage<Result>(action: () => Promise<Result>): Promise<Result> {
    await this.#node.kill()
    try {
      return await action()
    } finally {
      this.#node.start()
      await this.#node.ready()
    }
  }

  async pauseCommits({ id }: Account): Promise<void> {
    await this.database.query('SELECT pg_advisory_lock($1)', [id])
  }

  async resumeCommits({ id }: Account): Promise<void> {
    await this.database.query('SELECT pg_advisory_unlock($1)', [id])
  }

  /** Returns the process IDs of the database sessions that wait for a paused commit, a row or a table. */
  async blockedSessions(): Promise<number[]> {
    const { rows } = await this.database.query<{ pid: number }>('SELECT pid FROM pg_locks WHERE NOT granted')
    return rows.map(({ pid }) => pid)
  }

  untilBlocked({ except }: { except?: number } = {}): Promise<number> {
    return until('a session is blocked', async () => (await this.blockedSessions()).find((pid) => pid !== except))
  }

  async openTransactions(): Promise<number> {
    const { rows } = await this.database.query("SELECT FROM pg_stat_activity WHERE state = 'idle in transaction'")
    return rows.length
  }

  async isHeld({ lockName }: Account): Promise<boolean> {
    return (await this.client.inspect(lockName)).holders.length > 0
  }

  async waiters({ lockName }: Account): Promise<number> {
    return (await this.client.inspect(lockName)).queueLength
  }
}
