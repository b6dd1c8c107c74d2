/** Makes 50,000 calls without awaiting them, and prints how many have ended in each way. */
import { Cluster } from 'folkmoot'
import { connect } from 'folkmoot/client'
import { eventually } from '../../../support/eventually.ts'

const CALLS = 50_000
const { method, agent, options } = JSON.parse(process.argv[2])

const caller =
  agent === undefined ? await Cluster.create(options) : await connect(agent, { timeout: 300_000 })
const methods: Record<string, (key: string) => Promise<unknown>> = {
  userEvent: (key) => caller.userEvent('invalidate', key),
  setTags: (key) => caller.setTags({ key }),
  query: (key) => caller.query('find', key, { nodes: ['nobody'], timeout: 100 }).finished,
}

const outcomes: Record<string, number> = {}
await new Promise<void>((resolve) => {
  let left = CALLS
  const count = (outcome: string) => {
    outcomes[outcome] = (outcomes[outcome] ?? 0) + 1
    if (--left === 0) resolve()
  }
  const onAccepted = () => count('accepted')
  const onRefused = ({ code }: { code: string }) => count(code)
  for (let i = 0; i < CALLS; i++) methods[method](`user:${i}`).then(onAccepted, onRefused)
})
// A client's query keeps its place until the agent has confirmed it, which can be after its end.
const isAccepted = () =>
  methods[method]('last').then(
    () => true,
    () => false,
  )
await eventually('room for another call', isAccepted, { within: 120_000 })
console.log(JSON.stringify(outcomes))
process.exit()
