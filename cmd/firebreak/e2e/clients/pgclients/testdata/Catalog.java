// Prints what the JDBC driver reads from the system catalog.

import java.sql.*;
import java.util.*;

public class Catalog {
    public static void main(String[] args) throws SQLException {
        Properties properties = new Properties();
        properties.setProperty("options", System.getenv("PGOPTIONS"));
        Connection node = DriverManager.getConnection("jdbc:postgresql://127.0.0.1:" + System.getenv("NODE") + "/fleet?user=me", properties);
        DatabaseMetaData meta = node.getMetaData();
        System.out.println("current: " + node.getCatalog() + "." + node.getSchema());
        show("catalogs", meta.getCatalogs(), "TABLE_CAT");
        show("schemas", meta.getSchemas(), "TABLE_SCHEM");
        show("tables", meta.getTables(null, null, "%c%r%t%", new String[] {"TABLE", "VIEW"}), "TABLE_SCHEM", "TABLE_NAME", "TABLE_TYPE");
        show("relations", meta.getTables("fleet", "public", "Gr%", null), "TABLE_NAME", "TABLE_TYPE", "REMARKS");
        show("columns", meta.getColumns(null, "public", "crates", "%"), "ORDINAL_POSITION", "COLUMN_NAME", "TYPE_NAME", "IS_NULLABLE", "COLUMN_DEF");
        show("key", meta.getPrimaryKeys(null, "public", "Gr\u00f6\u00dfe \"x\""), "KEY_SEQ", "COLUMN_NAME");
        show("row identifier", meta.getBestRowIdentifier(null, "public", "crates", DatabaseMetaData.bestRowSession, false), "COLUMN_NAME", "TYPE_NAME");
        show("indexes", meta.getIndexInfo(null, "public", "crates", false, false), "INDEX_NAME", "NON_UNIQUE", "COLUMN_NAME", "ASC_OR_DESC");
        show("imported keys", meta.getImportedKeys(null, "public", "crates"), "FK_NAME");
        show("exported keys", meta.getExportedKeys(null, "public", "crates"), "FK_NAME");
        show("functions", meta.getFunctions(null, "public", "%"), "FUNCTION_NAME");
        show("procedures", meta.getProcedures(null, "public", "%"), "PROCEDURE_NAME");
        System.out.println("may select: " + rows(meta.getTablePrivileges(null, "public", "crates"), "GRANTEE", "PRIVILEGE").contains("me|SELECT"));

        List<String> types = rows(meta.getTypeInfo(), "TYPE_NAME", "DATA_TYPE");
        System.out.println("types: " + types.containsAll(List.of("int8|" + Types.BIGINT, "jsonb|" + Types.OTHER, "_uuid|" + Types.ARRAY)));
        System.out.println("limits: " + meta.getMaxColumnNameLength() + " " + meta.getMaxColumnsInIndex());
        System.out.println("read committed: " + (meta.getDefaultTransactionIsolation() == Connection.TRANSACTION_READ_COMMITTED));
        List<String> keywords = List.of(meta.getSQLKeywords().split(","));
        System.out.println("keywords beyond the standard: " + keywords.contains("autoincrement") + " " + keywords.contains("select"));

        ResultSetMetaData result = node.createStatement().executeQuery("SELECT slots FROM crates").getMetaData();
        System.out.println("result: " + result.getColumnName(1) + "|" + result.getColumnTypeName(1) + "|" + result.isAutoIncrement(1));
    }

    static List<String> rows(ResultSet r, String... columns) throws SQLException {
        List<String> rows = new ArrayList<>();
        while (r.next()) {
            StringJoiner row = new StringJoiner("|");
            for (String column : columns) {
                row.add(r.getString(column));
            }
            rows.add(row.toString());
        }
        return rows;
    }

    static void show(String label, ResultSet r, String... columns) throws SQLException {
        System.out.println(label + ": " + rows(r, columns));
    }
}
