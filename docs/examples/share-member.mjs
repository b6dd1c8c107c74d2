/** The member that all processes of a machine share. See the guide "Shared member". */
import { Cluster } from 'folkmoot'

// Templates often turn a missing variable into an empty one.
const env = Object.fromEntries(Object.entries(process.env).filter(([, value]) => value !== ''))
const { ENVIRONMENT, SEEDS, NAME, ADVERTISE } = env
const { SHARE = 'web', BIND = '[::]:7946', DIRECT_PORT = '7947' } = env
if (!ENVIRONMENT || !SEEDS) throw new Error('Set ENVIRONMENT and SEEDS')

// The host process needs the tags too, so that the member has them before a worker is ready.
export const tags = { role: 'web' }
export const cluster = await Cluster.create({
  share: SHARE,
  nodeName: NAME,
  tags,
  label: `web.${ENVIRONMENT}`,
  seeds: SEEDS.split(','),
  bind: BIND,
  advertise: ADVERTISE,
  directPort: Number(DIRECT_PORT),
  // Only the workers call setReady().
  ready: false,
  logger: { ...console, debug() {} },
})
