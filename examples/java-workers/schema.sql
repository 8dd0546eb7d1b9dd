DROP SCHEMA IF EXISTS java_workers CASCADE;
CREATE SCHEMA java_workers;
SET search_path = java_workers;

CREATE TABLE invoices (id text PRIMARY KEY, fencing_token bigint NOT NULL);
CREATE TABLE charges (invoice text NOT NULL REFERENCES invoices, amount integer NOT NULL);
