// One put through npm's etcd3. Prints "ok", or the class and text of its error: node put_once.js ENDPOINT
'use strict';
const { Etcd3 } = require('etcd3');

const client = new Etcd3({ hosts: `http://${process.argv[2]}` });
client.put('node').value('node').exec()
  .then(() => console.log('ok'), (error) => console.log(`${error.constructor.name}: ${error.message}`))
  .finally(() => client.close());
