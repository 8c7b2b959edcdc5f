insert into numbers values ({n}1, -128, 255, -32768, 65535, -8388608, 16777215, 4294967295, -9223372036854775808, 9223372036854775807, 1.5,
  -2.25e100, -12345678.9012, 12345678901234567890, true, 1, b'1000000011'), ({n}2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, false, 0, 0);
insert into numbers (id) values ({n}3);
insert into texts values ({n}1, 'ab', 'grüße 😀', 'line\n"two"\\', 'huge', 'é€', 'é中', x'0100', x'00ff10', x'ff', '{"b": 1,  "a": [2]}', 'happy',
  'red,blue', point(1.5, -2), st_geomfromtext('LINESTRING(0 0,1 1)', 4326));
insert into texts (id) values ({n}2);
insert into texts (id, padded, short, body, bytes, lump, colours) values ({n}3, '', '', '', '', '', '');
insert into times values ({n}1, '2020-02-29', '03:04:05', '03:04:05.12', '23:59:59.999999', '2020-01-02 03:04:05', '2020-01-02 03:04:05.12',
  '2020-01-02 03:04:05.123456', '2020-01-02 03:04:05', '2020-01-02 03:04:05.12', '2020-01-02 03:04:05.000001', 2020);
insert into times values ({n}2, '1900-01-01', '00:00', '00:00', '00:00', '1969-12-31 23:59:59', '1969-12-31 23:59:59.999',
  '2200-12-31 23:59:59.999999', '1970-01-02', '2038-01-01', '2000-01-01', 1901);
insert into times (id) values ({n}3);
insert into defaults (id, stamp, instant) values ({n}1, '2020-01-02', '2020-01-02');
insert into defaults values ({n}2, null, 'y', null, null, null, null, '2020-01-02', null);
insert into `odd-name$` values ({n}1, 'odd');
