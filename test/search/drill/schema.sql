-- What the drill adds to the manual's tables. Times are milliseconds since the epoch.

CREATE SEQUENCE write_order;
ALTER TABLE invoices ADD position bigint DEFAULT nextval('write_order');
ALTER TABLE charges ADD position bigint DEFAULT nextval('write_order');

-- The Python application commits a receipt after each invoice, in a second session.
CREATE TABLE receipts (invoice text);

-- A copy of the file that ledger.ts describes.
CREATE TABLE ledger (line serial, replica text, event text, invoice text, lock text, token bigint, time bigint);
CREATE INDEX ON ledger (time);

-- A piece of work lasts until its last record, even if its process was killed, or if it continued after its outcome.
CREATE VIEW work AS
  SELECT replica, invoice, lock, token, min(line) AS first_line, max(line) AS last_line,
    int8range(min(time), max(time), '[]') AS during, (array_agg(event ORDER BY line DESC))[1] AS last_event
  FROM ledger WHERE event <> 'collected' GROUP BY replica, invoice, lock, token;

-- The times that change what the checks expect. See `Period` in database.ts.
CREATE TABLE periods (kind text, replica text, during int8range);

CREATE FUNCTION is_during(kind text, replica text, during int8range) RETURNS boolean LANGUAGE sql AS $$
  SELECT EXISTS (SELECT FROM periods p WHERE p.kind = $1 AND coalesce(p.replica, $2) = $2 AND p.during && $3)
$$;

CREATE FUNCTION milliseconds(timestamptz) RETURNS bigint LANGUAGE sql AS $$
  SELECT (extract(epoch FROM $1) * 1000)::bigint
$$;
