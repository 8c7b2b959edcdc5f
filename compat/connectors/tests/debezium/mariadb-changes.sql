update numbers set small = 5 where id = 11;
update numbers set id = 99 where id = 12;
delete from numbers where id = 13;
delete from defaults where id = 11;
begin; insert into people values (3, 'eu', 'Bo', 'bo@example.com', '1', 'n', 's'); update people set name = 'Ida' where id = 1; delete from people where id = 2; insert into keyless values (2, 'two'); commit;
update people set secret = 'other' where id = 1;
update people set region = 'as', email = 'new@example.com' where id = 3;
begin; insert into keyless values (3, 'never'); rollback;
update keyless set t = 'uno' where n = 1;
delete from keyless where n = 2;
truncate keyless;

alter table altered add c varchar(3) default 'new' after id;
insert into altered values (2, 'c', 2, 'b');

alter table altered drop a, change b renamed varchar(7) not null;
update altered set c = 'd' where id = 1;
create table later (id int primary key, t text not null);
insert into later values (1, 't');
rename table later to latest;
insert into latest values (2, 'u');
drop table latest;
