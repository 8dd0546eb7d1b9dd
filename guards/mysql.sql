-- The Holdfast fencing guard for MySQL 8.0.29 or later and for MariaDB. It protects InnoDB tables from the former holders
-- of a lock. The manual describes its use in docs/guides/fencing/mysql.md.
--
-- This file has three statements and no client commands, so that drivers and migration tools can run it. The command-line
-- client needs its --delimiter option to keep the procedure whole. The file creates only what is missing.

-- An empty table would accept former holders, so this file does not replace a table that was dropped, for example by a
-- generated migration. MySQL has SIGNAL only in stored programs. An invalid mode raises an error that quotes it instead.
SET SESSION sql_mode = IF(
  EXISTS (SELECT 1 FROM information_schema.routines WHERE routine_schema = DATABASE() AND routine_name = 'holdfast_guard')
    AND NOT EXISTS (SELECT 1 FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = 'holdfast_tokens'),
  'holdfast_tokens was dropped. Stop every process that uses the guard. Then run DROP PROCEDURE holdfast_guard and install again',
  @@SESSION.sql_mode
);

-- The highest token of each resource. Never delete a row, because former holders could then write again.
CREATE TABLE IF NOT EXISTS holdfast_tokens (
  -- The name is binary, because text collations treat the names of different locks as equal.
  resource      VARBINARY(1024) NOT NULL PRIMARY KEY,
  fencing_token BIGINT NOT NULL,
  -- The number of committed calls, by which the procedure detects an outdated snapshot.
  uses          BIGINT NOT NULL
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC;

-- Call this procedure first in each transaction, outside savepoints and XA. It locks the row of the resource until the
-- transaction ends, and records the token if the transaction commits, so a transaction that only reads must commit too.
-- Roll back after every error. The procedure raises these SQLSTATEs, and repeats them in its messages because some
-- drivers hide them:
--
--   LK412  The token is stale, because a later holder has passed the guard.
--   LK400  An argument is invalid, or no transaction is open.
--   40001  The transaction has an outdated snapshot, or lost a deadlock. Retry it.
--
-- The resource is binary, because a client without a locale can declare latin1 and still send UTF-8.
CREATE PROCEDURE IF NOT EXISTS holdfast_guard(resource BLOB, token BIGINT)
MODIFIES SQL DATA
SQL SECURITY INVOKER
BEGIN
  DECLARE highest_token, current_uses, visible_uses BIGINT;
  DECLARE stale_message VARCHAR(128);

  -- In autocommit mode, the row lock would end with this call. A savepoint outlives its statement only in a transaction.
  BEGIN
    DECLARE no_such_savepoint CONDITION FOR 1305;
    DECLARE EXIT HANDLER FOR no_such_savepoint
      SIGNAL SQLSTATE 'LK400' SET MESSAGE_TEXT = 'LK400: holdfast_guard must be called in a transaction';
    SAVEPOINT holdfast_guard;
    RELEASE SAVEPOINT holdfast_guard;
  END;

  BEGIN
    -- An error ends only its statement, so a caller that ignored it could still write and commit. The handler therefore
    -- replaces the transaction with one that cannot write. NO RELEASE keeps the connection under every completion_type.
    DECLARE EXIT HANDLER FOR SQLEXCEPTION
    BEGIN
      ROLLBACK NO RELEASE;
      START TRANSACTION READ ONLY;
      RESIGNAL;
    END;

    IF (token BETWEEN 1 AND 9007199254740991) IS NOT TRUE THEN
      SIGNAL SQLSTATE 'LK400' SET MESSAGE_TEXT = 'LK400: the token must be an integer from 1 to 2^53 - 1';
    END IF;
    IF (LENGTH(resource) BETWEEN 1 AND 1024) IS NOT TRUE THEN
      SIGNAL SQLSTATE 'LK400' SET MESSAGE_TEXT = 'LK400: the resource must have 1 to 1024 bytes';
    END IF;
    -- In another encoding, the same lock would get a second row, and its former holders would pass.
    IF NOT (CAST(CONVERT(resource USING utf8mb4) AS BINARY) <=> resource) THEN
      SIGNAL SQLSTATE 'LK400' SET MESSAGE_TEXT = 'LK400: the resource must be UTF-8, so connect with the character set utf8mb4';
    END IF;

    -- This statement creates or locks the row. Its count of affected rows depends on the driver, so it decides nothing.
    INSERT INTO holdfast_tokens VALUES (resource, token, 0) ON DUPLICATE KEY UPDATE uses = uses;
    SELECT seen.fencing_token, seen.uses INTO highest_token, current_uses
      FROM holdfast_tokens AS seen WHERE seen.resource = resource FOR UPDATE;
    IF token < highest_token THEN
      SET stale_message = CONCAT('LK412: the fencing token ', token, ' is stale, because ', highest_token, ' was seen');
      SIGNAL SQLSTATE 'LK412' SET MESSAGE_TEXT = stale_message;
    END IF;

    -- Under REPEATABLE READ, an earlier SELECT has fixed a snapshot that can lack the writes of the previous holder.
    -- Unlike the locking read above, this read uses that snapshot. Libraries know error 1213 as a reason to retry.
    SELECT MAX(seen.uses) INTO visible_uses FROM holdfast_tokens AS seen WHERE seen.resource = resource;
    IF NOT (visible_uses <=> current_uses) THEN
      SIGNAL SQLSTATE '40001'
        SET MYSQL_ERRNO = 1213, MESSAGE_TEXT = '40001: the snapshot predates the last guarded transaction, so retry this one';
    END IF;

    UPDATE holdfast_tokens AS seen SET seen.fencing_token = token, seen.uses = seen.uses + 1 WHERE seen.resource = resource;
  END;
END;
