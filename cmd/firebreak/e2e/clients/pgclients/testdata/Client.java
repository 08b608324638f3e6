// Plays the script of drivers_test.go with the JDBC driver: Client.java alive|dead

import java.sql.*;
import java.util.*;

public class Client {
    static final String NAME = "jdbc", CATS = "SELECT name FROM pets WHERE legs = ?";
    static final Map<String, String> env = System.getenv();

    public static void main(String[] args) throws SQLException {
        Connection router = connect("ROUTER", "");
        if (args[0].equals("alive")) {
            alive(router, connect("NODE", ""));
        } else {
            dead(router);
        }
    }

    static void alive(Connection router, Connection node) throws SQLException {
        List<String> tables = column(router.getMetaData().getTables(null, "public", "%", new String[] {"TABLE"}), "TABLE_NAME");
        tables.retainAll(List.of("fleet_machines", "things"));
        System.out.println("tables: " + String.join(", ", tables));
        DatabaseMetaData meta = node.getMetaData();
        expect("[owner, id, n, data, note]", column(meta.getColumns(null, null, "things", "%"), "COLUMN_NAME"));
        expect("[text, text, int8, bytea, text]", column(meta.getColumns(null, null, "things", "%"), "TYPE_NAME"));
        expect("[owner, id]", column(meta.getPrimaryKeys(null, null, "things"), "COLUMN_NAME"));

        long big = (1L << 53) + 1;
        byte[] data = {0, -1, '\''};
        prepare(node, "DELETE FROM things WHERE owner = ?", NAME).executeUpdate();
        node.setAutoCommit(false);
        expect("[1, 1]", insert(node, new Object[] {"a", big, data, null}, new Object[] {"b", -1, new byte[0], "it's \\ \u00fc"}));
        node.commit();
        insert(node, new Object[] {"c", 0, null, null});
        node.rollback();
        try {
            insert(node, new Object[] {"a", 0, null, null});
        } catch (SQLException e) {
            System.out.println("duplicate: " + e.getSQLState());
            node.rollback();
        }
        PreparedStatement written = prepare(node, "SELECT id, n, data, note FROM things WHERE owner = ? ORDER BY id", NAME);
        written.setFetchSize(1); // in a transaction, the driver then fetches row by row
        show("written", written);
        node.commit();

        // After five runs the driver names the statement, and asks for binary values.
        PreparedStatement found = prepare(router, "SELECT id, data FROM things WHERE owner = ? AND n = ? AND data = ? AND note IS ?", NAME, big, data, null);
        for (int i = 0; i < 7; i++) {
            expect("iad|a|00ff27", rows(found));
            expect("a|9007199254740993|00ff27|null, b|-1||it's \\ \u00fc", rows(written));
        }
        show("found", found);
        show("texts", prepare(router, "SELECT name, kilos FROM pets WHERE name = ANY(?)", router.createArrayOf("text", new String[] {"cat", "o'x, \"y\""})));
        show("numbers", prepare(node, "SELECT name FROM pets WHERE legs = ANY(?) ORDER BY name", (Object) new int[] {2, 4, 6}));
        String tls = "&sslmode=verify-full&sslrootcert=" + env.get("CA");
        show("token", prepare(connect("TLS_ROUTER", tls + "&password=" + env.get("TOKEN")), CATS, 4));
        show("certificate", prepare(connect("TLS_ROUTER", tls + "&sslcert=" + env.get("CERT") + "&sslkey=" + env.get("KEY") + "&pemKeyAlgorithm=EC"), CATS, 4));
    }

    static void dead(Connection router) throws SQLException {
        PreparedStatement cats = prepare(router, CATS, 4);
        try {
            cats.executeQuery();
        } catch (SQLException e) {
            System.out.println("dead: " + e.getSQLState() + region(e));
        }
        router.createStatement().execute("BEGIN; SET LOCAL firebreak.partial = on");
        show("partial", cats);
        System.out.println("warning:" + region(cats.getWarnings()));
    }

    static Connection connect(String port, String more) throws SQLException {
        Properties properties = new Properties();
        properties.setProperty("options", env.get("PGOPTIONS"));
        return DriverManager.getConnection("jdbc:postgresql://127.0.0.1:" + env.get(port) + (port.endsWith("ROUTER") ? "/regions" : "/fleet") + "?user=" + NAME + more, properties);
    }

    static PreparedStatement prepare(Connection c, String sql, Object... args) throws SQLException {
        PreparedStatement s = c.prepareStatement(sql);
        for (int i = 0; i < args.length; i++) {
            s.setObject(i + 1, args[i]);
        }
        return s;
    }

    static String insert(Connection c, Object[]... rows) throws SQLException {
        PreparedStatement s = prepare(c, "INSERT INTO things (owner, id, n, data, note) VALUES (?, ?, ?, ?, ?)", NAME);
        for (Object[] row : rows) {
            for (int i = 0; i < row.length; i++) {
                s.setObject(i + 2, row[i]);
            }
            s.addBatch();
        }
        return Arrays.toString(s.executeBatch());
    }

    static String rows(PreparedStatement s) throws SQLException {
        StringJoiner rows = new StringJoiner(", ");
        for (ResultSet r = s.executeQuery(); r.next(); ) {
            StringJoiner row = new StringJoiner("|");
            for (int i = 1; i <= r.getMetaData().getColumnCount(); i++) {
                row.add(r.getObject(i) instanceof byte[] bytes ? HexFormat.of().formatHex(bytes) : String.valueOf(r.getObject(i)));
            }
            rows.add(row.toString());
        }
        return rows.toString();
    }

    static List<String> column(ResultSet r, String name) throws SQLException {
        List<String> values = new ArrayList<>();
        while (r.next()) {
            values.add(r.getString(name));
        }
        return values;
    }

    static void show(String label, PreparedStatement s) throws SQLException {
        System.out.println(label + ": " + rows(s));
    }

    static String region(SQLException e) {
        return e.getMessage().contains("syd") ? " syd" : "";
    }

    static void expect(String want, Object got) {
        if (!want.equals(got.toString())) {
            throw new AssertionError("got " + got + ", want " + want);
        }
    }
}
