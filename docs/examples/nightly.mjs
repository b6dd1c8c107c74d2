/** The leader writes a key to etcd every second. See the guide "Leader election". */
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { etcd } from 'folkmoot/etcd'

const [name, url, port = '0'] = process.argv.slice(2)
let lastSuccess = 0
const metrics = createServer((_request, response) => {
  response.setHeader('content-type', 'text/plain').end(`job_last_success_seconds ${lastSuccess}\n`)
})
metrics.listen(Number(port), '127.0.0.1').unref()

const store = etcd({ url })
await store.lead('nightly', async ({ token, signal, write }) => {
  console.log(`${name} leads, term ${token}`)
  while (!signal.aborted) {
    try {
      await write({ 'jobs/nightly': `${name} at ${new Date().toISOString()}` })
      lastSuccess = Date.now() / 1_000
    } catch (error) {
      console.error(`the round failed: ${error}`)
    }
    await sleep(1_000, undefined, { signal }).catch(() => {})
  }
})
