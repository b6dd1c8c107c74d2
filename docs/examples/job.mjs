/** A scheduled job that one instance runs, once in each period. Start it with `node run.mjs job`. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Cluster, handleSignals } from 'folkmoot'

const { NAME, HOST, CLUSTER_PORT, SEEDS } = process.env
const PERIOD_MS = Number(process.env.PERIOD_MS ?? 2_000)
const JOB = 'report'

/** @param {number} period */
async function runJob(period) {
  console.log(`${NAME} runs the job for period ${period}`)
}

// Only members with this role run the job. The cluster can also have agents, scripts and other services.
const tags = { role: 'job' }
const cluster = await Cluster.create({
  nodeName: NAME,
  tags,
  bind: `${HOST}:${CLUSTER_PORT}`,
  seeds: SEEDS?.split(','),
})

const currentPeriod = () => Math.floor(Date.now() / PERIOD_MS)
const isOwner = () => cluster.owner(JOB, { tags })?.name === NAME

/** The last period that any member has claimed, or 0. Every member keeps it, so it survives restarts. */
let claimed = 0

cluster.subscribe(JOB, (message) => {
  claimed = Math.max(claimed, message.json())
  return { claimed, owner: cluster.owner(JOB, { tags })?.name }
})

/** Exchanges `claimed` with all live instances. Returns whether they all see this member as the owner. */
async function synchronize() {
  /** @param {import('folkmoot').Member} member */
  const ask = async (member) => {
    const reply = await cluster.request(member, JOB, String(claimed))
    const state = JSON.parse(reply.text())
    claimed = Math.max(claimed, state.claimed)
    return state.owner
  }
  const results = await Promise.allSettled(cluster.members({ tags, status: 'alive' }).map(ask))
  return results.every((result) => result.status === 'fulfilled' && result.value === NAME)
}

async function runIfDue() {
  if (!isOwner() || claimed >= currentPeriod()) return
  if (!(await synchronize()) || !isOwner() || claimed >= currentPeriod()) return
  // A period that fell into a change of the owner is made up for.
  const period = claimed === 0 ? currentPeriod() : claimed + 1
  claimed = period
  await synchronize()
  await runJob(period).catch(console.error)
}

let isStopping = false

async function schedule() {
  for (; !isStopping; await sleep(Math.min(PERIOD_MS / 10, 1_000))) await runIfDue()
}

await synchronize()
const scheduler = schedule()

async function drain() {
  isStopping = true
  await scheduler
  await synchronize()
}

handleSignals(cluster, { drain: { until: drain } })
console.log(`${NAME} is ready`)
