package postgres_test

const insertVMs = `INSERT INTO vms VALUES
(1, 80, 2.5, true, 'web', '80', '{"port":80,"on":true,"load":2.5,"tier":"gold","in":{"list":[1,2]}}', '\x00ff', '2026-01-01 09:00:00', '2026-01-01'),
(2, 443, 3.5, false, 'true', '007', '{"port":443,"on":false,"load":0.50,"tier":"80","in":{"list":[80]}}', '\x41', '2026-01-01 12:00:00.5', '2026-01-02'),
(3, -7, -0.5, true, '12x', ' 2', '{"port":"8080","on":"true","load":7,"tier":null}', '\x', '2025-12-31 23:59:59', '2025-12-31'),
(4, 0, 2, false, '', '-1', '{"port":2}', '\x41', '2026-03-01 00:00:00', '2026-03-01'),
(5, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)`
