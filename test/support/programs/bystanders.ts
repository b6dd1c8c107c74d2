/** Two members that run none of an example's code: a worker that is never ready, and another service. */
import { Cluster, type ClusterOptions } from 'folkmoot'

const options: ClusterOptions = { ...JSON.parse(process.argv[2]), threads: 'none' }
const members = await Promise.all([
  Cluster.create({ ...options, nodeName: 'mailer', ready: false }),
  Cluster.create({ ...options, nodeName: 'billing', tags: { role: 'billing' } }),
])
for (const member of members) await member.waitFor({ name: 'ops' }, 1)
console.log('the bystanders have joined')
