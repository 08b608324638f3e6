-- Statements as Grafana's PostgreSQL data source (github.com/grafana/grafana) sends them. After each comes a regular
-- expression for its result at a router: the names of the columns, then the rows.

SELECT current_setting('server_version_num')::int/100 as version
-- matches: ^version, 1\d00$

SELECT extversion FROM pg_extension WHERE extname = 'timescaledb'
-- matches: ^(extversion)?$

SELECT
    CASE WHEN 
          quote_ident(table_schema) IN (
          SELECT
            CASE WHEN trim(s[i]) = '"$user"' THEN user ELSE trim(s[i]) END
          FROM
            generate_series(
              array_lower(string_to_array(current_setting('search_path'),','),1),
              array_upper(string_to_array(current_setting('search_path'),','),1)
            ) as i,
            string_to_array(current_setting('search_path'),',') s
          )
      THEN quote_ident(table_name)
      ELSE quote_ident(table_schema) || '.' || quote_ident(table_name)
    END AS "table"
    FROM information_schema.tables
    WHERE quote_ident(table_schema) NOT IN ('information_schema', 'pg_catalog', '_timescaledb_cache', '_timescaledb_catalog',
      '_timescaledb_internal', '_timescaledb_config', 'timescaledb_information', 'timescaledb_experimental')
    ORDER BY CASE WHEN 
          quote_ident(table_schema) IN (
          SELECT
            CASE WHEN trim(s[i]) = '"$user"' THEN user ELSE trim(s[i]) END
          FROM
            generate_series(
              array_lower(string_to_array(current_setting('search_path'),','),1),
              array_upper(string_to_array(current_setting('search_path'),','),1)
            ) as i,
            string_to_array(current_setting('search_path'),',') s
          ) THEN 0 ELSE 1 END, 1
-- matches: ^table, bulk, fleet_current, .*fleet_machines, .*pets, things$

SELECT quote_ident(column_name) AS "column", data_type AS "type"
    FROM information_schema.columns
    WHERE
      CASE WHEN array_length(parse_ident('pets'),1) = 2
        THEN quote_ident(table_schema) = (parse_ident('pets'))[1]
          AND quote_ident(table_name) = (parse_ident('pets'))[2]
        ELSE quote_ident(table_name) = 'pets'
          AND 
          quote_ident(table_schema) IN (
          SELECT
            CASE WHEN trim(s[i]) = '"$user"' THEN user ELSE trim(s[i]) END
          FROM
            generate_series(
              array_lower(string_to_array(current_setting('search_path'),','),1),
              array_upper(string_to_array(current_setting('search_path'),','),1)
            ) as i,
            string_to_array(current_setting('search_path'),',') s
          )
      END
-- matches: ^column\|type, (region\|text, )?name\|text, legs\|bigint, kilos\|double precision$

SELECT name, COUNT(legs) FROM pets WHERE kilos > 3 GROUP BY name ORDER BY name ASC LIMIT 50
-- matches: , ams\|cat\|1, iad\|cat\|1, syd\|cat\|1$

-- The macros $__unixEpochGroupAlias(since / 1000, '1m') and $__unixEpochFilter(since / 1000).
SELECT floor((since / 1000)/60)*60 AS "time", count(*) AS failing FROM fleet_health
WHERE status = 'failing' AND since / 1000 >= 1700000000 AND since / 1000 <= 9700000000 GROUP BY 1
-- matches: ^region\|time\|failing, iad\|\d{10}\|1$
