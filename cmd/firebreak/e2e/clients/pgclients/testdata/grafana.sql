-- Our own statements. They use the tables, functions and forms of SQL that Grafana's query editor needs. After each comes
-- a regular expression for its result at a router: the names of the columns, then the rows.

SELECT current_setting('server_version_num')::int / 10000 AS major
-- matches: ^major, 15$

SELECT extversion FROM pg_extension
-- matches: ^(extversion)?$

SELECT quote_ident(table_name) AS "table" FROM information_schema.tables
WHERE table_schema IN (
  SELECT trim(path[n]) FROM generate_series(1, 2) AS n, string_to_array(current_setting('search_path'), ',') path)
ORDER BY 1
-- matches: ^table, "Größe ""x""", bulk, crates, fleet_current, .*fleet_machines, .*pets, things$

SELECT column_name AS "column", data_type AS "type" FROM information_schema.columns WHERE table_name = (parse_ident('public.pets'))[2]
-- matches: ^column\|type, name\|text, legs\|bigint, kilos\|double precision, region\|text$

SELECT name, COUNT(legs) FROM pets WHERE kilos > 3 GROUP BY name ORDER BY name ASC LIMIT 50
-- matches: ^name\|count, cat\|3$

-- The macros $__unixEpochGroupAlias(since / 1000, '1m') and $__unixEpochFilter(since / 1000).
SELECT floor((since / 1000)/60)*60 AS "time", count(*) AS failing FROM fleet_health
WHERE status = 'failing' AND since / 1000 >= 1700000000 AND since / 1000 <= 9700000000 GROUP BY 1
-- matches: ^time\|failing, \d\.\d+e\+09\|1$
