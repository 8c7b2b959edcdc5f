update numbers set small = 5 where id = 11;
update numbers set id = 99 where id = 12;
delete from numbers where id = 13;
delete from required where id = 11;
delete from defaults where id = 11;
begin; insert into people values (3, 'eu', 'Bo', 'bo@example.com', '1', 'n', 's'); update people set name = 'Ida' where id = 1; delete from people where id = 2; insert into keyless values (2, 'two'); commit;
update people set secret = 'other' where id = 1;
update people set region = 'as', email = 'new@example.com' where id = 3;
begin; insert into keyless values (3, 'never'); rollback;
update keyless set t = 'uno' where n = 1;
delete from keyless where n = 2;
update toasted set n = 2 where id = 11;
truncate keyless;

alter table altered add c varchar(3) default 'new';
insert into altered values (2, 2, 'b', 'c');

alter table altered drop a;
alter table altered rename b to renamed;
update altered set c = 'd' where id = 1;
create table later (id int primary key, t text not null);
insert into later values (1, 't');
select pg_logical_emit_message(true, 'note', 'content');
