-- Version 1 of the tables. A released version is never changed, only followed by another.

-- One row. `generation` changes with each recovery and restore; `loss` stops all processes until then.
CREATE TABLE installation (version int NOT NULL, generation uuid NOT NULL, loss text);
INSERT INTO installation VALUES (1, gen_random_uuid(), NULL);

CREATE TABLE fence (lane int PRIMARY KEY, passed bigint NOT NULL) WITH (fillfactor = 10);

-- The head of each journal. Its lock orders appends, truncation and closing. `last` is the id of the entry before
-- `next`, and `bytes` counts all bodies that were ever appended.
CREATE TABLE journal (
    id bigint GENERATED ALWAYS AS IDENTITY,
    name text COLLATE "C" PRIMARY KEY,
    first bigint NOT NULL DEFAULT 0,
    next bigint NOT NULL DEFAULT 0,
    last uuid NOT NULL DEFAULT '00000000-0000-0000-0000-000000000000',
    bytes bigint NOT NULL DEFAULT 0,
    closed boolean NOT NULL DEFAULT false,
    dropped boolean NOT NULL DEFAULT false
) WITH (fillfactor = 20);

CREATE TABLE entry (
    journal bigint,
    seq bigint,
    bytes_before bigint NOT NULL,
    at bigint NOT NULL,
    id uuid NOT NULL,
    writer uuid NOT NULL,
    size int NOT NULL,
    format int NOT NULL,
    body bytea NOT NULL,
    PRIMARY KEY (journal, seq)
);

CREATE TABLE snapshot (
    journal text COLLATE "C",
    at bigint,
    previous uuid NOT NULL,
    parts bigint NOT NULL,
    digest bytea NOT NULL,
    taken_at bigint NOT NULL,
    PRIMARY KEY (journal, at)
);

CREATE TABLE snapshot_part (
    journal text COLLATE "C",
    at bigint,
    part bigint,
    body bytea NOT NULL,
    PRIMARY KEY (journal, at, part)
);

CREATE TABLE archived (number bigint, put uuid, body bytea NOT NULL, PRIMARY KEY (number, put));

-- `key` is the SHA-256 of a dedup key, which may hold any character.
CREATE TABLE archived_key (key bytea, number bigint, put uuid, PRIMARY KEY (key, number, put));
CREATE INDEX ON archived_key (number);

CREATE TABLE archived_event (
    door uuid,
    seq bigint,
    item int,
    accepted_at bigint NOT NULL,
    body bytea NOT NULL,
    PRIMARY KEY (door, seq, item)
);
CREATE INDEX ON archived_event (accepted_at, door, seq, item);

CREATE TABLE process (node bytea PRIMARY KEY, at bigint NOT NULL, report bytea NOT NULL);

-- Bodies are packed already.
ALTER TABLE entry ALTER body SET STORAGE EXTERNAL;
ALTER TABLE snapshot_part ALTER body SET STORAGE EXTERNAL;
ALTER TABLE archived ALTER body SET STORAGE EXTERNAL;
ALTER TABLE archived_event ALTER body SET STORAGE EXTERNAL;

-- Vacuum soon after truncation, and never shorten the files: that takes a lock which would hold appends up.
ALTER TABLE entry SET (autovacuum_vacuum_scale_factor = 0.05, vacuum_truncate = false);
ALTER TABLE journal SET (vacuum_truncate = false);
ALTER TABLE fence SET (vacuum_truncate = false);
