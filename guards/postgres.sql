-- Holdfast's fencing guard for PostgreSQL 13 or later.
--
-- Each grant of a Holdfast lock has a fencing token, which is higher than all earlier tokens. A process can stall, lose
-- its lock and then continue. These functions record the highest token for each resource, and reject any transaction
-- that presents a lower one.
--
-- Run this file in one transaction, as a migration or with psql --single-transaction -v ON_ERROR_STOP=1. It creates one
-- table and its functions in the first schema of the search path. It needs no superuser and no extension. The same role
-- may run it again, also concurrently. It neither changes your tables nor waits for their transactions, except to add
-- the triggers that a table of holdfast_guard_table lacks.
--
-- The functions run with the privileges of their caller. An application needs USAGE on the schema, EXECUTE on the
-- functions that it calls, and SELECT, INSERT and UPDATE on holdfast_tokens.
--
--   holdfast_guard_transaction(resource, token, idle_timeout)   Checks a token, and limits how long a stall can block.
--   holdfast_guard(resource, token)                             Only checks a token.
--   holdfast_require_guard(table, scope)                        Makes a table reject unguarded writes.
--   holdfast_unrequire_guard(table)                             Removes that requirement.
--   holdfast_guard_table(table)                                 Checks a token in each row, which is weaker.
--
-- They raise these SQLSTATEs:
--
--   LK412   The token is stale, because another process has held the lock since.
--   LK428   A table requires the guard, and the transaction has not passed it.
--   LK400   An argument is invalid, or a write to a table of holdfast_guard_table has no token.
--   LK500   The installation has found that holdfast_tokens was dropped.

-- Concurrent installations wait for each other here.
SELECT pg_advisory_xact_lock(hashtextextended('holdfast_guard', 0));

-- An empty table would accept former holders, so this file does not replace a table that was dropped. The installer of an
-- earlier release may have done so already. That shows in the loss of the function that depends on the table.
DO $guard$
DECLARE
  functions name[] := ARRAY(SELECT proname FROM pg_proc JOIN pg_namespace ON pg_namespace.oid = pronamespace
    WHERE nspname = current_schema() AND starts_with(proname, 'holdfast_'));
  is_missing boolean := to_regclass(quote_ident(current_schema()) || '.holdfast_tokens') IS NULL;
  was_replaced boolean := 'holdfast_require_row_token' = ANY (functions)
    AND 'holdfast_exclude_tokens_from_migrations' <> ALL (functions);
BEGIN
  IF 'holdfast_guard' = ANY (functions) AND (is_missing OR was_replaced) THEN
    RAISE EXCEPTION 'holdfast_tokens was dropped, so the guard would accept former holders: stop every process that uses '
        'the guard, run DROP FUNCTION holdfast_guard, and install again'
      USING ERRCODE = 'LK500',
        HINT = 'Then repeat each holdfast_require_guard, and exclude holdfast_tokens from generated migrations.';
  END IF;
END
$guard$;

-- The highest token of each resource. Do not delete its rows, or former holders can write again. Every guarded
-- transaction updates a row, so the low fill factor leaves room for HOT updates.
CREATE TABLE IF NOT EXISTS holdfast_tokens (
  resource      text   CONSTRAINT holdfast_tokens_resource PRIMARY KEY,
  fencing_token bigint NOT NULL
) WITH (fillfactor = 50);

-- Generated migrations drop the tables that an application's models lack. This function depends on the table, so a
-- DROP TABLE without CASCADE fails, with an error that shows the function's name.
CREATE OR REPLACE FUNCTION holdfast_exclude_tokens_from_migrations(holdfast_tokens) RETURNS void
LANGUAGE sql AS '';

-- Raises LK412 if the resource has a higher token. Otherwise it records the token and locks the row of the resource, so
-- that no other holder can pass until this transaction ends. Call it first in the transaction. A rollback discards the
-- recorded token, so a transaction that only reads must commit too.
--
-- The row is also updated for an equal token. Under REPEATABLE READ and SERIALIZABLE, a transaction that has waited for
-- this one then gets a serialization failure (40001), instead of continuing with an outdated snapshot.
CREATE OR REPLACE FUNCTION holdfast_guard(resource text, token bigint) RETURNS void
LANGUAGE plpgsql AS $guard$
DECLARE
  highest bigint;
BEGIN
  IF resource IS NULL OR resource = '' OR token IS NULL OR token NOT BETWEEN 1 AND 9007199254740991 THEN
    RAISE EXCEPTION 'a guard takes a resource and a token from 1 to 2^53 - 1, not % and %', resource, token
      USING ERRCODE = 'LK400';
  END IF;
  INSERT INTO holdfast_tokens AS seen VALUES (holdfast_guard.resource, holdfast_guard.token)
    ON CONFLICT ON CONSTRAINT holdfast_tokens_resource DO UPDATE SET fencing_token = EXCLUDED.fencing_token
      WHERE seen.fencing_token <= EXCLUDED.fencing_token;
  IF NOT FOUND THEN
    SELECT seen.fencing_token INTO highest FROM holdfast_tokens AS seen WHERE seen.resource = holdfast_guard.resource;
    RAISE EXCEPTION 'token % is stale for %: % was seen', token, resource, highest
      USING ERRCODE = 'LK412', DETAIL = json_build_object('token', token, 'highest', highest)::text;
  END IF;
END
$guard$;

-- Calls holdfast_guard, and makes the server end the session if its client stalls or disappears for idle_timeout. That
-- client would otherwise keep its row lock, and block the next holder. The settings last until the transaction ends. A
-- timeout of 0 disables the limit. No setting ends a client that is paused inside a batch, a COPY, a cursor or a
-- statement of several megabytes.
--
-- This cannot be an overload of holdfast_guard, because the installers of earlier releases need that name to be unique.
CREATE OR REPLACE FUNCTION holdfast_guard_transaction(resource text, token bigint, idle_timeout interval) RETURNS void
LANGUAGE plpgsql AS $guard$
DECLARE
  timeout_ms numeric := ceil(extract(epoch FROM idle_timeout)::numeric * 1000);
  -- Keepalives are set in whole seconds, and Linux allows at most 32,767.
  keepalive_seconds numeric := least(ceil(timeout_ms / 3000), 32767);
BEGIN
  IF timeout_ms IS NULL OR timeout_ms NOT BETWEEN 0 AND 2147483647 THEN
    RAISE EXCEPTION 'idle_timeout must be an interval from 0 to 24 days, not %', idle_timeout USING ERRCODE = 'LK400';
  END IF;
  -- This ends a client that sends no further statement.
  PERFORM set_config('idle_in_transaction_session_timeout', timeout_ms::text, true);
  -- This ends a client that does not read its results, or does not acknowledge a keepalive.
  PERFORM set_config('tcp_user_timeout', timeout_ms::text, true);
  -- Keepalives detect a host that is lost while the server waits for the rest of a batch.
  IF timeout_ms > 0 THEN
    PERFORM set_config('tcp_keepalives_idle', keepalive_seconds::text, true);
    PERFORM set_config('tcp_keepalives_interval', keepalive_seconds::text, true);
  END IF;
  PERFORM holdfast_guard(resource, token);
END
$guard$;

-- Tables that require the guard
--
-- A trigger on holdfast_tokens sets a marker when a transaction passes the guard for a scope. The marker is a setting that
-- lasts until the transaction ends. Triggers on the table raise LK428 if it is missing. The marker is not set in
-- holdfast_guard itself, because the installer of an earlier release would replace that function.
--
-- This catches a forgotten call, and is not access control. It checks neither reads nor DDL.

CREATE OR REPLACE FUNCTION holdfast_set_marker() RETURNS trigger
LANGUAGE plpgsql AS $guard$
BEGIN
  PERFORM set_config(TG_ARGV[0], 'on', true);
  RETURN NULL;
END
$guard$;

CREATE OR REPLACE FUNCTION holdfast_reject_unguarded() RETURNS trigger
LANGUAGE plpgsql AS $guard$
BEGIN
  RAISE EXCEPTION 'table % requires the guard: call holdfast_guard for % earlier in the same transaction',
      TG_RELID::regclass, quote_literal(TG_ARGV[0])
    USING ERRCODE = 'LK428', SCHEMA = TG_TABLE_SCHEMA, TABLE = TG_TABLE_NAME,
      HINT = 'Start the transaction with holdfast_guard_transaction, which calls holdfast_guard and sets an idle timeout. '
        'For a migration or a repair, run SET LOCAL holdfast.allow_unguarded = on. Never make up a token. '
        'If the transaction did call the guard, repeat holdfast_require_guard, as is needed after a partial restore.';
END
$guard$;

-- Returns a table and all its partitions or inheritance children, with each parent before its children.
CREATE OR REPLACE FUNCTION holdfast_table_tree(root regclass) RETURNS SETOF regclass
LANGUAGE sql STABLE AS $guard$
  WITH RECURSIVE tree (member, depth) AS (
    SELECT root::oid, 0
    UNION
    SELECT inhrelid, depth + 1 FROM pg_inherits JOIN tree ON inhparent = member
  )
  SELECT member::regclass FROM tree GROUP BY member ORDER BY max(depth), member
$guard$;

-- Drops a trigger from a table and its descendants. It locks only the tables that have the trigger.
CREATE OR REPLACE FUNCTION holdfast_drop_trigger(root regclass, trigger_name text) RETURNS void
LANGUAGE plpgsql AS $guard$
DECLARE
  member regclass;
BEGIN
  FOR member IN SELECT holdfast_table_tree(root) LOOP
    IF EXISTS (SELECT FROM pg_trigger WHERE tgrelid = member AND tgname = trigger_name) THEN
      EXECUTE format('DROP TRIGGER %I ON %s', trigger_name, member);
    END IF;
  END LOOP;
END
$guard$;

-- Makes a table reject INSERT, UPDATE, DELETE and TRUNCATE unless the transaction has passed the guard for a resource in
-- the scope. A scope is one name, a prefix that ends in a slash or an asterisk, or an asterisk alone for every resource.
--
-- The first call for a scope blocks all guards until it commits, so give each call its own transaction, with a
-- lock_timeout. A repeated call locks no table, and a call with another scope replaces the requirement. Repeat the
-- call after adding a partition or an inheritance child. The caller must own the table, and needs TRIGGER on
-- holdfast_tokens.
CREATE OR REPLACE FUNCTION holdfast_require_guard(guarded regclass, scope text) RETURNS void
LANGUAGE plpgsql AS $guard$
DECLARE
  -- There is one marker for each scope and not for each resource, because a session never frees the name of a setting.
  scope_id text := left(encode(sha256(convert_to(current_schema() || '.' || scope, 'UTF8')), 'hex'), 16);
  marker text := 'holdfast.passed_' || scope_id;
  marker_trigger text := 'holdfast_marker_' || scope_id;
  is_in_scope text := CASE right(scope, 1)
    WHEN '*' THEN format('starts_with(NEW.resource, %L)', left(scope, -1))
    WHEN '/' THEN format('starts_with(NEW.resource, %L)', scope)
    ELSE format('NEW.resource = %L', scope)
  END;
  is_unguarded text := format('current_setting(%L, true) IS DISTINCT FROM %L '
    'AND nullif(current_setting(%L, true), %L)::boolean IS NOT TRUE', marker, 'on', 'holdfast.allow_unguarded', '');
  member regclass;
  wanted record;
BEGIN
  IF guarded IS NULL OR guarded = 'holdfast_tokens'::regclass OR scope IS NULL OR scope = '' THEN
    RAISE EXCEPTION 'holdfast_require_guard takes one of your tables and the name or prefix of its lock, not % and %',
      guarded, quote_nullable(scope) USING ERRCODE = 'LK400';
  END IF;
  PERFORM pg_advisory_xact_lock(hashtextextended('holdfast_guard', 0));

  -- Guarded transactions lock holdfast_tokens before your table. The same order here avoids a deadlock.
  IF NOT EXISTS (
    SELECT FROM pg_trigger WHERE tgrelid = 'holdfast_tokens'::regclass AND tgname = marker_trigger AND tgenabled <> 'D'
  ) THEN
    PERFORM holdfast_drop_trigger('holdfast_tokens', marker_trigger);
    EXECUTE format('CREATE TRIGGER %I AFTER INSERT OR UPDATE ON holdfast_tokens FOR EACH ROW WHEN (%s) '
      'EXECUTE FUNCTION holdfast_set_marker(%L)', marker_trigger, is_in_scope, marker);
  END IF;

  FOR member IN SELECT holdfast_table_tree(guarded) LOOP
    -- A BEFORE trigger for rows would write more WAL and keep COPY from batching, even while its condition is false.
    FOR wanted IN
      SELECT * FROM (VALUES
        ('holdfast_require_guard', 'AFTER INSERT OR UPDATE OR DELETE', 'ROW'),
        ('holdfast_require_guard_truncate', 'BEFORE TRUNCATE', 'STATEMENT')
      ) AS triggers (name, events, level)
    LOOP
      CONTINUE WHEN EXISTS (
        SELECT FROM pg_trigger
        WHERE tgrelid = member AND tgname = wanted.name AND tgenabled <> 'D' AND strpos(pg_get_triggerdef(oid), marker) > 0
      );
      PERFORM holdfast_drop_trigger(member, wanted.name);
      EXECUTE format('CREATE TRIGGER %I %s ON %s FOR EACH %s WHEN (%s) EXECUTE FUNCTION holdfast_reject_unguarded(%L)',
        wanted.name, wanted.events, member, wanted.level, is_unguarded, scope);
    END LOOP;
  END LOOP;
END
$guard$;

-- Lets a table accept unguarded writes again. The trigger on holdfast_tokens stays, because other tables may need it.
CREATE OR REPLACE FUNCTION holdfast_unrequire_guard(guarded regclass) RETURNS void
LANGUAGE plpgsql AS $guard$
BEGIN
  IF guarded IS NULL THEN
    RAISE EXCEPTION 'holdfast_unrequire_guard takes a table, not NULL' USING ERRCODE = 'LK400';
  END IF;
  PERFORM holdfast_drop_trigger(guarded, 'holdfast_require_guard');
  PERFORM holdfast_drop_trigger(guarded, 'holdfast_require_guard_truncate');
END
$guard$;

-- Tables with a token in each row
--
-- This is weaker than holdfast_guard, because a DELETE removes the row's token, so a former holder can insert the row again.

CREATE OR REPLACE FUNCTION holdfast_refuse_stale_row() RETURNS trigger
LANGUAGE plpgsql AS $guard$
BEGIN
  IF NEW.fencing_token IS NULL OR NEW.fencing_token NOT BETWEEN 1 AND 9007199254740991 THEN
    RAISE EXCEPTION 'a write to % names a fencing_token from 1 to 2^53 - 1, not %', TG_TABLE_NAME, NEW.fencing_token
      USING ERRCODE = 'LK400';
  END IF;
  IF TG_OP = 'UPDATE' THEN
    IF NEW.fencing_token < OLD.fencing_token THEN
      RAISE EXCEPTION 'token % is stale for a row of %: % was seen', NEW.fencing_token, TG_TABLE_NAME, OLD.fencing_token
        USING ERRCODE = 'LK412',
          DETAIL = json_build_object('token', NEW.fencing_token, 'highest', OLD.fencing_token)::text;
    END IF;
  END IF;
  RETURN NEW;
END
$guard$;

-- A row whose token stays the same does not show whether the UPDATE has set the column, and many ORMs omit it. Two
-- triggers therefore call this function for such a row. The first fires only if the column is set, and leaves a marker
-- that the second consumes. This is not part of the function above, which the installer of an earlier release replaces.
CREATE OR REPLACE FUNCTION holdfast_require_row_token() RETURNS trigger
LANGUAGE plpgsql AS $guard$
BEGIN
  IF TG_ARGV[0] = 'mark' THEN
    PERFORM set_config('holdfast.row_has_token', 'on', true);
  ELSIF current_setting('holdfast.row_has_token', true) = 'on' THEN
    PERFORM set_config('holdfast.row_has_token', '', true);
  ELSIF nullif(current_setting('holdfast.allow_unguarded', true), '')::boolean IS NOT TRUE THEN
    RAISE EXCEPTION 'an UPDATE of % must set fencing_token to the token of its lock, even if the row has that token already',
        TG_RELID::regclass
      USING ERRCODE = 'LK400', SCHEMA = TG_TABLE_SCHEMA, TABLE = TG_TABLE_NAME,
        HINT = 'In SQLAlchemy, call flag_modified for the column. '
          'For a migration or a repair, run SET LOCAL holdfast.allow_unguarded = on.';
  END IF;
  RETURN NEW;
END
$guard$;

-- A DELETE has no column for a token, so its transaction states one with SET LOCAL holdfast.fencing_token. A TRUNCATE also
-- removes rows that its snapshot does not show, so no token can permit it.
--
-- An UPDATE that moves a row to another partition also fires the DELETE triggers. It has already passed the checks above,
-- and leaves a marker that names the version of its row. Statements inside other triggers have markers of their own.
CREATE OR REPLACE FUNCTION holdfast_check_removal() RETURNS trigger
LANGUAGE plpgsql AS $guard$
DECLARE
  marker text := 'holdfast.updated_row_' || pg_trigger_depth();
  stated bigint;
BEGIN
  IF TG_OP = 'UPDATE' THEN
    PERFORM set_config(marker, TG_RELID || OLD.ctid::text, true);
    RETURN NEW;
  END IF;
  IF nullif(current_setting('holdfast.allow_unguarded', true), '')::boolean THEN
    RETURN OLD;
  END IF;
  IF TG_OP = 'TRUNCATE' THEN
    RAISE EXCEPTION 'a TRUNCATE of % cannot check the tokens of its rows: use DELETE', TG_RELID::regclass
      USING ERRCODE = 'LK400', SCHEMA = TG_TABLE_SCHEMA, TABLE = TG_TABLE_NAME,
        HINT = 'For a migration or a repair, run SET LOCAL holdfast.allow_unguarded = on.';
  END IF;
  IF current_setting(marker, true) = TG_RELID || OLD.ctid::text THEN
    RETURN OLD;
  END IF;
  IF current_setting('holdfast.fencing_token', true) SIMILAR TO '[0-9]{1,16}' THEN
    stated := current_setting('holdfast.fencing_token');
  END IF;
  IF stated IS NULL OR stated NOT BETWEEN 1 AND 9007199254740991 THEN
    RAISE EXCEPTION 'a DELETE from % must state the token of its lock, from 1 to 2^53 - 1: '
        'run SET LOCAL holdfast.fencing_token = TOKEN earlier in the same transaction', TG_RELID::regclass
      USING ERRCODE = 'LK400', SCHEMA = TG_TABLE_SCHEMA, TABLE = TG_TABLE_NAME,
        HINT = 'For a migration or a repair, run SET LOCAL holdfast.allow_unguarded = on. Never make up a token.';
  END IF;
  IF stated < OLD.fencing_token THEN
    RAISE EXCEPTION 'token % is stale for a row of %: % was seen', stated, TG_TABLE_NAME, OLD.fencing_token
      USING ERRCODE = 'LK412', DETAIL = json_build_object('token', stated, 'highest', OLD.fencing_token)::text;
  END IF;
  RETURN OLD;
END
$guard$;

-- Adds the column fencing_token to a table, and triggers that reject a write with a missing or lower token.
-- Existing rows have NULL there until their next update. Triggers fire in the order of their names, so these see the
-- changes of the others. They are BEFORE triggers, because an AFTER UPDATE trigger does not fire for a row that changes
-- its partition. A repeated call locks no table. Repeat the call after adding a partition or an inheritance child.
CREATE OR REPLACE FUNCTION holdfast_guard_table(guarded regclass) RETURNS void
LANGUAGE plpgsql AS $guard$
DECLARE
  is_unchanged text := 'NEW.fencing_token = OLD.fencing_token';
  member regclass;
  wanted record;
BEGIN
  IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = guarded AND attname = 'fencing_token') THEN
    EXECUTE format('ALTER TABLE %s ADD COLUMN fencing_token bigint', guarded);
  END IF;
  FOR member IN SELECT holdfast_table_tree(guarded) LOOP
    -- A default would take the place of a missing token.
    IF EXISTS (SELECT FROM pg_attribute WHERE attrelid = member AND attname = 'fencing_token' AND atthasdef) THEN
      EXECUTE format('ALTER TABLE %s ALTER COLUMN fencing_token DROP DEFAULT', member);
    END IF;
    FOR wanted IN
      SELECT * FROM (VALUES
        ('zz_holdfast_guard', 'INSERT OR UPDATE', 'ROW', 'true', 'holdfast_refuse_stale_row()'),
        ('zz_holdfast_guard_mark', 'UPDATE OF fencing_token', 'ROW', is_unchanged, 'holdfast_require_row_token(mark)'),
        ('zz_holdfast_guard_require', 'UPDATE', 'ROW', is_unchanged, 'holdfast_require_row_token(require)'),
        ('zz_holdfast_guard_update', 'UPDATE', 'ROW', 'true', 'holdfast_check_removal()'),
        ('zz_holdfast_guard_delete', 'DELETE', 'ROW', 'true', 'holdfast_check_removal()'),
        ('zz_holdfast_guard_truncate', 'TRUNCATE', 'STATEMENT', 'true', 'holdfast_check_removal()')
      ) AS triggers (name, events, level, condition, action)
    LOOP
      CONTINUE WHEN EXISTS (SELECT FROM pg_trigger WHERE tgrelid = member AND tgname = wanted.name);
      -- holdfast_guard always sets the column, and an upgrade must not wait for guarded transactions.
      CONTINUE WHEN member = 'holdfast_tokens'::regclass AND wanted.name <> 'zz_holdfast_guard';
      -- Only the rows of partitions can move.
      CONTINUE WHEN wanted.name = 'zz_holdfast_guard_update' AND pg_partition_root(member) IS NULL;
      -- PostgreSQL 15 and earlier allow no TRUNCATE trigger on a foreign table.
      CONTINUE WHEN wanted.events = 'TRUNCATE' AND (SELECT relkind FROM pg_class WHERE oid = member) = 'f';
      EXECUTE format('CREATE TRIGGER %I BEFORE %s ON %s FOR EACH %s WHEN (%s) EXECUTE FUNCTION %s',
        wanted.name, wanted.events, member, wanted.level, wanted.condition, wanted.action);
    END LOOP;
  END LOOP;
END
$guard$;

-- Binds the functions to this schema, so that neither the search path of a caller nor a temporary table can redirect them.
DO $guard$
DECLARE
  signature text;
BEGIN
  FOREACH signature IN ARRAY ARRAY[
    'holdfast_guard(text, bigint)',
    'holdfast_guard_transaction(text, bigint, interval)',
    'holdfast_require_guard(regclass, text)',
    'holdfast_unrequire_guard(regclass)',
    'holdfast_guard_table(regclass)'
  ] LOOP
    EXECUTE format('ALTER FUNCTION %s SET search_path = %I, pg_temp', signature, current_schema());
  END LOOP;
END
$guard$;

-- Only its owner can replace a function. An administrator's upgrade therefore gives the functions that it has added to the
-- owner of the earlier ones, which may be an application that runs this file at each start.
DO $guard$
DECLARE
  guard_owner regrole := (SELECT proowner FROM pg_proc WHERE oid = 'holdfast_guard(text, bigint)'::regprocedure);
  added regprocedure;
BEGIN
  FOREACH added IN ARRAY ARRAY[
    'holdfast_guard_transaction(text, bigint, interval)',
    'holdfast_set_marker()',
    'holdfast_reject_unguarded()',
    'holdfast_table_tree(regclass)',
    'holdfast_drop_trigger(regclass, text)',
    'holdfast_require_guard(regclass, text)',
    'holdfast_unrequire_guard(regclass)',
    'holdfast_require_row_token()',
    'holdfast_check_removal()',
    'holdfast_exclude_tokens_from_migrations(holdfast_tokens)'
  ] LOOP
    EXECUTE format('ALTER FUNCTION %s OWNER TO %s', added, guard_owner);
  END LOOP;
EXCEPTION WHEN insufficient_privilege THEN
  RAISE WARNING 'the role % can no longer install the guard, because it does not own the new functions: %', guard_owner, SQLERRM
    USING HINT = 'Grant that role CREATE on the schema, and then repeat this installation.';
END
$guard$;

-- Even a direct UPDATE cannot lower a recorded token.
SELECT holdfast_guard_table('holdfast_tokens');

-- A table that an earlier release has guarded lacks the triggers that require a token in each UPDATE and DELETE.
DO $guard$
DECLARE
  guarded regclass;
BEGIN
  FOR guarded IN
    SELECT tgrelid FROM pg_trigger
    WHERE tgfoid = 'holdfast_refuse_stale_row()'::regprocedure AND tgparentid = 0
    ORDER BY tgrelid
  LOOP
    PERFORM holdfast_guard_table(guarded);
  END LOOP;
EXCEPTION WHEN insufficient_privilege THEN
  RAISE EXCEPTION 'cannot make % reject a write without a token (%): install the guard once as a role that also owns '
      'that table, or as a superuser', guarded, SQLERRM
    USING ERRCODE = 'insufficient_privilege';
END
$guard$;
