create extension hstore;
create extension citext;
create extension ltree;
create type mood as enum ('sad', 'ok', 'happy');
create domain price as numeric(8, 3);
create table numbers (id serial primary key, small smallint, big bigint, single real, twice double precision,
  fixed numeric(12, 4), whole numeric(20), free numeric, cash money, flag boolean, object oid, priced price);
create table texts (id int primary key, padded char(5), short varchar(20), long text, blob bytea, uid uuid, doc json, docb jsonb,
  markup xml, feeling mood, caseless citext, path ltree, pairs hstore, address inet, network cidr, mac macaddr,
  one bit(1), bits bit(10), varying varbit(20), place point, span int4range, days daterange, words tsvector);
create table times (id int primary key, day date, t0 time(0), t3 time(3), t6 time, zoned timetz, s0 timestamp(0), s3 timestamp(3),
  s6 timestamp, instant timestamptz, instant3 timestamptz(3), lapse interval);
create table arrays (id int primary key, ints int[], bigs bigint[], texts text[], shorts varchar(9)[], flags boolean[],
  fixed numeric(6, 2)[], free numeric[], days date[], stamps timestamp[], instants timestamptz[], uids uuid[], docs jsonb[],
  floats float8[], moods mood[]);
create table required (id int primary key, n int not null, t text not null, d numeric(6, 2) not null, day date not null,
  stamp timestamp not null, instant timestamptz not null, uid uuid not null, doc jsonb not null, b bytea not null,
  flag boolean not null, ints int[] not null, free numeric not null);
create table defaults (id bigserial primary key, n int default 7, t varchar(9) not null default 'x', d numeric(6, 2) default 1.5,
  flag boolean default true, day date default '2020-01-02', stamp timestamp default now(), instant timestamptz default now(),
  uid uuid default gen_random_uuid(), doc jsonb default '{}');
create table people (id int, region varchar(5), name varchar(30), email varchar(40), phone text, note text, secret text,
  primary key (region, id));
alter table people replica identity full;
create table keyless (n int, t text);
alter table keyless replica identity full;
create table toasted (id int primary key, n int, big text, blob bytea, doc jsonb);
alter table toasted alter big set storage external, alter blob set storage external, alter doc set storage external;
create table "odd-name$" ("1st" int primary key, "grüße x" text);
create table altered (id int primary key, a int, b text);
insert into people values (1, 'eu', 'Ada', 'ada@example.com', '555 é😀', 'a long note', 's'), (2, 'us', null, null, null, null, null);
insert into keyless values (1, 'one');
insert into altered values (1, 1, 'b');
