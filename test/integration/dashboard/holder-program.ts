/** A holder of carts in memory, which `troubles.long.test.ts` freezes. */
import { Cluster } from 'folkmoot'
import { objects } from 'folkmoot/objects'

const cluster = await Cluster.create({ nodeName: 'web-2', bind: '127.0.0.1:0', seeds: [process.argv[2]] })
const carts = objects(cluster, 'carts', { initial: { items: 0 }, methods: { add: (cart) => ++cart.items } })
await carts.get('first').add()
process.send?.('ready')
