// Plays the script of drivers_test.go with node-postgres: client.js alive|dead
const fs = require('node:fs');
const {Client} = require('pg');

const env = process.env, name = 'node-postgres', clients = [];
const CATS = 'SELECT name FROM pets WHERE legs = $1';
const INSERT = 'INSERT INTO things (owner, id, n, data, note) VALUES ($1, $2, $3, $4, $5)';

async function connect(port, more) {
  const client = new Client({host: '127.0.0.1', port, database: port === env.NODE ? 'fleet' : 'regions', user: name, ...more});
  clients.push(client);
  await client.connect();
  return client;
}

const text = value => Buffer.isBuffer(value) ? value.toString('hex') : String(value);
const region = message => message.match(/syd/) ?? [];

async function show(label, client, sql, ...values) {
  const {rows} = await client.query({name: label, text: sql, values, rowMode: 'array'});
  console.log(label + ':', rows.map(row => row.map(text).join('|')).join(', '));
}

async function write(client, end, ...rows) {
  await client.query('BEGIN');
  try {
    for (const row of rows) await client.query(INSERT, [name, ...row]);
  } finally {
    await client.query(end);
  }
}

const fails = (label, promise) => promise.catch(error => console.log(label + ':', error.code, ...region(error.message)));

async function alive(router) {
  const node = await connect(env.NODE), big = 2n ** 53n + 1n, data = Buffer.from('00ff27', 'hex');
  await show('tables', router, env.LIST_TABLES);
  await node.query('DELETE FROM things WHERE owner = $1', [name]);
  await write(node, 'COMMIT', ['a', big, data, null], ['b', -1, Buffer.alloc(0), "it's \\ \u00fc"]);
  await write(node, 'ROLLBACK', ['c', 0, null, null]);
  await fails('duplicate', write(node, 'ROLLBACK', ['a', 0, null, null]));
  await show('written', node, 'SELECT id, n, data, note FROM things WHERE owner = $1 ORDER BY id', name);
  await show('found', router, 'SELECT id, data FROM things WHERE owner = $1 AND n = $2 AND data = $3 AND note IS $4', name, big, data, null);
  await show('texts', router, 'SELECT name, kilos FROM pets WHERE name = ANY($1)', ['cat', 'o\'x, "y"']);
  await show('numbers', node, 'SELECT name FROM pets WHERE legs = ANY($1) ORDER BY name', [2, 4, 6]);
  const [ca, cert, key] = [env.CA, env.CERT, env.KEY].map(file => fs.readFileSync(file));
  await show('token', await connect(env.TLS_ROUTER, {ssl: {ca}, password: env.TOKEN}), CATS, 4);
  await show('certificate', await connect(env.TLS_ROUTER, {ssl: {ca, cert, key}}), CATS, 4);
}

async function dead(router) {
  let warnings = '';
  router.on('notice', notice => warnings += notice.message);
  await fails('dead', router.query(CATS, [4]));
  await router.query('BEGIN; SET LOCAL firebreak.partial = on');
  await show('partial', router, CATS, 4);
  console.log('warning:', ...region(warnings));
}

connect(env.ROUTER).then({alive, dead}[process.argv[2]]).finally(() => clients.forEach(client => client.end()));
