/** Calls the services of `service.mjs` in turn. See the guide "Recipes". */
import { Cluster, tagValues } from 'folkmoot'

const cluster = await Cluster.create({
  nodeName: 'client',
  bind: '127.0.0.1:0',
  seeds: process.argv.slice(2),
  ready: false,
})
const web = { tags: { role: 'web' } }

/** @param {string} path */
async function ask(path) {
  for (let triesLeft = 2; ; triesLeft--) {
    const service = cluster.pick(web)
    if (service === undefined) throw new Error('no service is ready')
    // A tag can hold several values, such as the ports of several processes.
    const ports = tagValues(service.tags.http)
    const port = ports[Math.floor(Math.random() * ports.length)]
    try {
      return await fetch(`http://${service.address}:${port}${path}`)
    } catch (error) {
      if (triesLeft === 0) throw error
      // Checks the member immediately, so that a crash is detected sooner.
      await cluster.probe(service.name)
    }
  }
}

await cluster.waitFor({ ready: true, ...web }, 2)
for (let i = 0; i < 4; i++) console.log(await (await ask('/')).text())
await cluster.leave()
await cluster.shutdown()
