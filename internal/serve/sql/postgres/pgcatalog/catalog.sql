-- The catalog of PostgreSQL 15, in its dialect: https://www.postgresql.org/docs/15/catalogs.html
-- The role has the OID 10, and the schemas have 11, 2200 and 13000. What we do not know, such as a size, is NULL.

CREATE VIEW pg_namespace AS
SELECT oid, nspname, 10 nspowner, NULL::text[] nspacl
FROM (VALUES (11, 'pg_catalog'), (2200, 'public'), (13000, 'information_schema')) n(oid, nspname);

CREATE VIEW pg_class AS
SELECT oid, name relname, 2200 relnamespace, 0 reltype, 0 reloftype, 10 relowner,
	CASE kind WHEN 'r' THEN 2 WHEN 'v' THEN 0 ELSE 403 END relam, oid relfilenode, 0 reltablespace, 0 relpages, -1.0 reltuples,
	0 relallvisible, 0 reltoastrelid, indexed relhasindex, false relisshared, 'p' relpersistence, kind relkind,
	width relnatts, checks relchecks, false relhasrules, false relhastriggers, false relhassubclass,
	false relrowsecurity, false relforcerowsecurity, true relispopulated,
	CASE kind WHEN 'r' THEN 'd' ELSE 'n' END relreplident, false relispartition, NULL::text[] relacl,
	NULL::text[] reloptions, NULL relpartbound
FROM base.relation;

CREATE VIEW pg_attribute AS
SELECT relation attrelid, name attname, type atttypid, -1 attstattarget,
	CASE type WHEN 16 THEN 1 WHEN 20 THEN 8 WHEN 701 THEN 8 ELSE -1 END attlen, number attnum, 0 attndims, -1 atttypmod,
	CASE WHEN type IN (16, 20, 701) THEN 'p' ELSE 'x' END attstorage, '' attcompression, required attnotnull,
	initial IS NOT NULL atthasdef, false atthasmissing, '' attidentity,
	CASE WHEN generated THEN 's' ELSE '' END attgenerated, false attisdropped, true attislocal, 0 attinhcount,
	0 attcollation, NULL::text[] attacl, NULL::text[] attoptions, NULL::text[] attfdwoptions
FROM base.field;

CREATE VIEW pg_attrdef AS
SELECT relation + number oid, relation adrelid, number adnum, initial adbin FROM base.field WHERE initial IS NOT NULL;

CREATE VIEW pg_index AS
SELECT oid indexrelid, relation indrelid, width indnatts, width indnkeyatts, is_unique indisunique,
	false indnullsnotdistinct, contype = 'p' indisprimary, false indisexclusion, true indimmediate, false indisclustered,
	true indisvalid, true indisready, true indislive, false indisreplident, keys indkey,
	array_fill(0, ARRAY[width])::oidvector indcollation, array_fill(0, ARRAY[width])::oidvector indclass,
	options indoption, NULL indexprs, nullif(condition, '') indpred
FROM base.part WHERE kind = 'i';

CREATE VIEW pg_constraint AS
SELECT oid, name conname, 2200 connamespace, contype, false condeferrable,
	false condeferred, true convalidated, relation conrelid, 0 contypid,
	CASE WHEN kind = 'i' THEN oid ELSE 0 END conindid, 0 conparentid, 0 confrelid, ' ' confupdtype, ' ' confdeltype,
	' ' confmatchtype, true conislocal, 0 coninhcount, kind = 'i' connoinherit,
	CASE WHEN kind = 'i' THEN keys::int[] END conkey, NULL::int[] confkey, nullif(condition, '') conbin
FROM base.part WHERE contype <> '';

CREATE VIEW pg_type AS
SELECT oid, name typname, 11 typnamespace, 10 typowner, size typlen, size BETWEEN 1 AND 8 typbyval, 'b' typtype,
	category typcategory, false typispreferred, true typisdefined, ',' typdelim, 0 typrelid, element typelem,
	array_oid typarray, CASE element WHEN 0 THEN prefix || 'in' ELSE 'array_in' END typinput,
	CASE element WHEN 0 THEN prefix || 'out' ELSE 'array_out' END typoutput,
	CASE element WHEN 0 THEN prefix || 'recv' ELSE 'array_recv' END typreceive,
	CASE element WHEN 0 THEN prefix || 'send' ELSE 'array_send' END typsend,
	CASE size WHEN -1 THEN 'x' ELSE 'p' END typstorage, false typnotnull, 0 typbasetype, -1 typtypmod, 0 typndims,
	0 typcollation, NULL typdefault, NULL::text[] typacl
FROM (SELECT *, CASE WHEN category = 'D' OR name IN ('numeric', 'json', 'jsonb', 'uuid')
	THEN name || '_' ELSE name END prefix FROM base.type) t;

CREATE VIEW pg_description AS
SELECT 0 objoid, 0 classoid, 0 objsubid, '' description WHERE false;

CREATE VIEW pg_shdescription AS
SELECT objoid, classoid, description FROM pg_description;

CREATE VIEW pg_am AS
SELECT * FROM (VALUES (2, 'heap', 't'), (403, 'btree', 'i')) a(oid, amname, amtype);

CREATE VIEW pg_tablespace AS
SELECT 1663 oid, 'pg_default' spcname, 10 spcowner, NULL::text[] spcacl, NULL::text[] spcoptions;

CREATE VIEW pg_database AS
SELECT oid, name datname, 10 datdba, 6 encoding, 'c' datlocprovider, false datistemplate,
	true datallowconn, -1 datconnlimit, 1663 dattablespace, 'C' datcollate, 'C' datctype, NULL daticulocale,
	NULL::text[] datacl
FROM base.database;

CREATE VIEW pg_roles AS
SELECT current_user rolname, false rolsuper, true rolinherit, false rolcreaterole, false rolcreatedb, true rolcanlogin,
	false rolreplication, -1 rolconnlimit, NULL rolvaliduntil, false rolbypassrls, NULL::text[] rolconfig, 10 oid;

CREATE VIEW pg_user AS
SELECT current_user usename, 10 usesysid, false usecreatedb, false usesuper, false userepl, false usebypassrls;

CREATE VIEW pg_settings AS
SELECT name, value setting, NULL unit, NULL category, NULL short_desc FROM base.setting;

CREATE VIEW pg_cursors AS
SELECT name, held is_holdable, false is_scrollable FROM base.portal;

CREATE VIEW pg_get_keywords AS
SELECT word FROM base.keyword;

CREATE VIEW pg_tables AS
SELECT 'public' schemaname, name tablename, current_user tableowner, NULL tablespace, indexed hasindexes,
	false hasrules, false hastriggers, false rowsecurity
FROM base.relation WHERE kind = 'r';

CREATE VIEW pg_views AS
SELECT 'public' schemaname, name viewname, current_user viewowner, pg_get_viewdef(oid) definition
FROM base.relation WHERE kind = 'v';

CREATE VIEW pg_indexes AS
SELECT 'public' schemaname, r.name tablename, p.name indexname, NULL tablespace, pg_get_indexdef(p.oid) indexdef
FROM base.part p JOIN base.relation r ON r.oid = p.relation WHERE p.kind = 'i';

CREATE VIEW pg_stat_user_tables AS
SELECT oid relid, 'public' schemaname, name relname, NULL::int n_live_tup FROM base.relation WHERE kind = 'r';

CREATE VIEW information_schema.schemata AS
SELECT current_database() catalog_name, nspname schema_name, current_user schema_owner FROM pg_namespace;

CREATE VIEW information_schema.tables AS
SELECT current_database() table_catalog, 'public' table_schema, name table_name,
	CASE kind WHEN 'v' THEN 'VIEW' ELSE 'BASE TABLE' END table_type,
	NULL self_referencing_column_name, NULL reference_generation, NULL user_defined_type_catalog,
	NULL user_defined_type_schema, NULL user_defined_type_name,
	CASE kind WHEN 'v' THEN 'NO' ELSE 'YES' END is_insertable_into, 'NO' is_typed, NULL commit_action
FROM base.relation WHERE kind <> 'i';

CREATE VIEW information_schema.views AS
SELECT table_catalog, table_schema, table_name, pg_get_viewdef(quote_ident(table_name)) view_definition,
	'NONE' check_option, 'NO' is_updatable, is_insertable_into
FROM information_schema.tables WHERE table_type = 'VIEW';

CREATE VIEW information_schema.columns AS
SELECT current_database() table_catalog, 'public' table_schema, r.name table_name, f.name column_name,
	number ordinal_position, CASE WHEN NOT generated THEN initial END column_default,
	CASE WHEN required THEN 'NO' ELSE 'YES' END is_nullable, shown data_type, NULL::int character_maximum_length,
	NULL::int character_octet_length, CASE type WHEN 20 THEN 64 WHEN 701 THEN 53 END numeric_precision,
	CASE type WHEN 20 THEN 2 WHEN 701 THEN 2 WHEN 1700 THEN 10 END numeric_precision_radix,
	CASE type WHEN 20 THEN 0 END numeric_scale, NULL::int datetime_precision, NULL character_set_name,
	NULL collation_name, NULL domain_schema, NULL domain_name, current_database() udt_catalog, 'pg_catalog' udt_schema,
	t.name udt_name, 'NO' is_identity, NULL identity_generation,
	CASE WHEN generated THEN 'ALWAYS' ELSE 'NEVER' END is_generated,
	CASE WHEN generated THEN initial END generation_expression, 'YES' is_updatable
FROM base.field f JOIN base.relation r ON r.oid = f.relation JOIN base.type t ON t.oid = f.type
WHERE kind <> 'i' AND number > 0; -- with number in SQLite's automatic index, unsorted columns come in their order

CREATE VIEW information_schema.table_constraints AS
SELECT current_database() constraint_catalog, 'public' constraint_schema, conname constraint_name,
	current_database() table_catalog, 'public' table_schema, name table_name,
	CASE contype WHEN 'p' THEN 'PRIMARY KEY' WHEN 'u' THEN 'UNIQUE' ELSE 'CHECK' END constraint_type, 'NO' is_deferrable,
	'NO' initially_deferred, 'YES' enforced
FROM pg_constraint JOIN base.relation r ON r.oid = conrelid;

CREATE VIEW information_schema.key_column_usage AS
SELECT current_database() constraint_catalog, 'public' constraint_schema, p.name constraint_name,
	current_database() table_catalog, 'public' table_schema, r.name table_name, f.name column_name,
	number ordinal_position, NULL::int position_in_unique_constraint
FROM base.part p JOIN base.relation r ON r.oid = p.relation JOIN base.field f ON f.relation = p.oid WHERE contype <> '';

CREATE VIEW information_schema.constraint_column_usage AS
SELECT table_catalog, table_schema, table_name, column_name, constraint_catalog, constraint_schema, constraint_name
FROM information_schema.key_column_usage;
