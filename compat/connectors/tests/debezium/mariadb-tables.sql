create table numbers (id int auto_increment primary key, tiny tinyint, utiny tinyint unsigned, small smallint, usmall smallint unsigned,
  medium mediumint, umedium mediumint unsigned, uint int unsigned, big bigint, ubig bigint unsigned, single float, twice double,
  fixed decimal(12, 4), whole decimal(20), flag boolean, one bit(1), bits bit(10));
create table texts (id int primary key, padded char(5), short varchar(20), body text, huge longtext, western varchar(9) charset latin1,
  wide varchar(9) charset utf16, fixed binary(4), bytes varbinary(9), lump blob, doc json, feeling enum('sad', 'ok', 'happy'),
  colours set('red', 'green', 'blue'), place point, shape geometry);
create table times (id int primary key, day date, t0 time, t3 time(3), t6 time(6), s0 datetime, s3 datetime(3), s6 datetime(6),
  instant timestamp null, instant3 timestamp(3) null, instant6 timestamp(6) null, y year);
create table defaults (id bigint auto_increment primary key, n int default 7, t varchar(9) not null default 'x', d decimal(6, 2) default 1.5,
  flag boolean default true, day date default '2020-01-02', stamp datetime default current_timestamp,
  instant timestamp not null default current_timestamp, feeling enum('a', 'b') default 'b');
create table people (id int, region varchar(5), name varchar(30), email varchar(40), phone text, note text, secret text,
  primary key (region, id));
create table keyless (n int, t text);
create table `odd-name$` (`1st` int primary key, `grüße x` text);
create table altered (id int primary key, a int, b text);
insert into people values (1, 'eu', 'Ada', 'ada@example.com', '555 é😀', 'a long note', 's'), (2, 'us', null, null, null, null, null);
insert into keyless values (1, 'one');
insert into altered values (1, 1, 'b');
