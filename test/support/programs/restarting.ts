/** A member that appends the name of every user event to a file at once, until it is killed. */
import { appendFileSync } from 'node:fs'
import { Cluster } from 'folkmoot'

const [, , bind, snapshotPath, file, seed] = process.argv
const cluster = await Cluster.create({ nodeName: 'restarting', profile: 'local', bind, snapshotPath })
cluster.on('user-event', ({ name }) => appendFileSync(file, `${name}\n`))
await cluster.join([seed])
console.log('joined')
