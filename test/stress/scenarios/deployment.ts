/** The program of the guide "Deployment" on an imitated container platform. */
import { eventually } from '../../support/eventually.ts'
import { type Family, Platform, type Pod } from '../platform.ts'
import type { Scenario, StressPool } from '../pool.ts'

const REPLICAS = 3
/** The replicas, their replacements, and the first pod of staging. */
const MACHINES = 2 * REPLICAS + 1
const WAIT = { within: 90_000, every: 200 }

export const deployment: Scenario = {
  name: 'deployment',
  title: 'The deployment guide on a container platform',
  about:
    'docs/examples/server.mjs behind a load balancer, with a caching name server, on IPv4 and on IPv6: all pods start at once, then come a rolling update, a kill, and the reuse of an address by another environment. Only the kill may fail a request, and the environments must never merge.',
  machines: 2 * MACHINES,
  needsFirewall: true,
  duration: 240_000,
  hasFixedDuration: true,
  async play(pool) {
    for (const family of ['IPv4', 'IPv6'] as const) {
      const platform = await Platform.start(pool, family)
      try {
        await deploy(pool, platform, family)
      } finally {
        await platform.end()
      }
    }
  },
}

async function deploy(
  { machines, record, log }: StressPool,
  platform: Platform,
  family: Family,
): Promise<void> {
  const ready = async (pod: Pod) => {
    await eventually(
      () => `${pod.name} is ready: ${pod.output}`,
      () => pod.isReady,
      WAIT,
    )
    return pod
  }
  const agree = async (step: string, pods: readonly Pod[]) => {
    const names = String(pods.map(({ name }) => name).sort())
    const startedAt = performance.now()
    const views = () => Promise.all(pods.map((pod) => platform.membersOf(pod)))
    await eventually(
      `one view after ${step}`,
      async () => (await views()).every((view) => String(view) === names),
      WAIT,
    )
    const agreedAfter = Math.round(performance.now() - startedAt)
    record.recoveries.push({ bound: WAIT.within, agreedAfter, differing: [] })
    log(`${family}: one view after ${step}`)
  }

  const staging = platform.run('staging', machines.next())
  const pods = Array.from({ length: REPLICAS }, () => platform.run('production', machines.next()))
  await Promise.all([staging, ...pods].map(ready))
  platform.startTraffic()
  await agree('the start', pods)

  const statuses: (number | null)[] = []
  for (const [i, old] of [...pods].entries()) {
    pods[i] = await ready(platform.run('production', machines.next()))
    statuses.push(await old.stop('SIGTERM'))
  }
  await agree('the rolling update', pods)

  await pods[0].stop('SIGKILL')
  pods[0] = await ready(platform.run('production', pods[0].machine))
  await agree('the kill', pods)

  // The cache still lists the address of the pod that has left when staging gets it.
  const release = platform.holdCache()
  statuses.push(await pods[1].stop('SIGTERM'))
  const reusing = await ready(platform.run('staging', pods[1].machine))
  pods[1] = await ready(platform.run('production', platform.freeMachine()))
  await eventually('a dial of the reused address', () => /label/.test(reusing.output), WAIT)
  release()
  await agree('the reuse, in production', pods)
  await agree('the reuse, in staging', [staging, reusing])

  const { served, failures, cutByKill, mixedViews } = await platform.stopTraffic()
  const judge = (aim: string, measured: string, isMet: boolean) =>
    record.check(`${family}: ${aim}`, measured, isMet ? 'met' : 'not met')
  judge(
    'no request fails, except those in flight at the kill',
    `${failures.length} of ${served}, and ${cutByKill} at the kill ${failures.slice(0, 3)}`.trim(),
    served > 0 && failures.length === 0,
  )
  judge('the environments never merge', `${mixedViews} mixed member lists`, mixedViews === 0)
  judge(
    'every pod exits with 0 on SIGTERM',
    String(statuses),
    statuses.every((status) => status === 0),
  )
}
