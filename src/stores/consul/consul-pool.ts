/** The options that make a member a node of a Consul datacenter, as Consul's client agents are. */
import { InvalidOption } from '../../errors/errors.ts'
import { type ClusterOptions, CONSUL_PORT, WITHOUT_LINKS } from '../../options/options.ts'
import { assertKnownOptions, texts } from '../../options/validation.ts'
import { VERSION } from '../../util/version.ts'
import { admissionModule } from './admission-module.ts'

export interface ConsulPoolOptions {
  /** The datacenter of the Consul servers, such as `dc1`. */
  datacenter: string
  /**
   * Name of the node in Consul, unique in the datacenter. It has no default, since the name of the
   * machine belongs to the agent on it.
   */
  nodeName: string
  /**
   * The time in ms after which Consul 1.10 and newer reap the node if it failed. Default 72 hours,
   * as for all nodes.
   */
  forgetAfter?: number | undefined
  /** Further tags. `setTags()` changes these and no others. Default none. */
  tags?: Record<string, string> | undefined
}

const SERF_LAN_PORT = 8301
const HOUR_MS = 3_600_000
const OPTION_NAMES = ['datacenter', 'nodeName', 'forgetAfter', 'tags']
const MAX_FORGET_AFTER_MS = 365 * 24 * HOUR_MS

/** `digest` returns the SHA-256 of a string in hex. */
export function consulPoolOptions(
  given: ConsulPoolOptions,
  digest: (text: string) => string,
): ClusterOptions & { nodeName: string; fixedTags: Record<string, string> } {
  assertKnownOptions('consulPool', given, OPTION_NAMES)
  const { nodeName, forgetAfter } = given
  if (typeof nodeName !== 'string' || nodeName === '')
    throw new InvalidOption('nodeName', nodeName, 'a name that no other node of the datacenter has')
  const dc = datacenterOf(given.datacenter)
  const tags = texts('tags', given.tags ?? {})
  const id = nodeIdOf(dc, nodeName, digest)
  const fixedTags: Record<string, string> = {
    role: 'node',
    dc,
    id,
    segment: '',
    vsn: '2',
    vsn_min: '2',
    vsn_max: '3',
    // Newer servers register no node without a version.
    build: `${VERSION}:folkmoot`,
  }
  if (forgetAfter !== undefined) fixedTags.rc_tm = `${validateForgetAfter(forgetAfter)}ms`
  const taken = Object.keys(tags).find((tag) => Object.hasOwn(fixedTags, tag) || tag === 'rc_tm')
  if (taken !== undefined)
    throw new InvalidOption(`tags.${taken}`, tags[taken], 'omitted: Consul reads this tag')
  return {
    ...{ [WITHOUT_LINKS]: true, [CONSUL_PORT]: SERF_LAN_PORT },
    nodeName,
    tags,
    fixedTags,
    bind: `0.0.0.0:${SERF_LAN_PORT}`,
    protocolVersion: 4,
    // Consul's agents ignore events from before their start, such as a deployment of last week.
    ignoreOldEvents: true,
    leavePropagateDelay: 3_000,
    // Turns off fast failure detection for this member. A failed node loses its sessions and locks,
    // so it must not fail sooner than a Consul agent would.
    restartGrace: HOUR_MS,
    reconnectTimeout: 72 * HOUR_MS,
    ...(forgetAfter !== undefined && {
      reapRules: [{ tags: { rc_tm: `${forgetAfter}ms` }, after: forgetAfter }],
    }),
    // Only a Consul server can confirm the join. Another Folkmoot member may admit a node that
    // Consul rejects.
    confirmedBy: { tags: { role: 'consul' } },
    admit: { module: admissionModule({ name: nodeName, dc, id }) },
    // Consul assumes that the application of a responding member is healthy, so a blocked main
    // thread must fail the member.
    hostStall: { after: 10_000, action: 'fail' },
  }
}

/** Consul writes the names of datacenters in small letters. */
function datacenterOf(datacenter: unknown): string {
  if (typeof datacenter === 'string' && /^[\w-]+$/.test(datacenter)) return datacenter.toLowerCase()
  throw new InvalidOption('datacenter', datacenter, 'the name of a Consul datacenter, such as dc1')
}

function validateForgetAfter(forgetAfter: unknown): number {
  const isFit =
    typeof forgetAfter === 'number' &&
    Number.isInteger(forgetAfter) &&
    forgetAfter >= 1 &&
    forgetAfter <= MAX_FORGET_AFTER_MS
  if (isFit) return forgetAfter
  throw new InvalidOption(
    'forgetAfter',
    forgetAfter,
    `an integer number of milliseconds from 1 to ${MAX_FORGET_AFTER_MS}`,
  )
}

/**
 * The node ID, a UUID. Consul stores it with the name, and rejects that name with another ID. Two
 * nodes with one ID evict each other from the catalog. It is therefore derived from the name, and
 * is stable across restarts.
 */
function nodeIdOf(dc: string, nodeName: string, digest: (text: string) => string): string {
  const hex = digest(`${dc}/${nodeName.toLowerCase()}`)
  const parts = [hex.slice(0, 8), hex.slice(8, 12), `8${hex.slice(13, 16)}`, `8${hex.slice(17, 20)}`]
  return [...parts, hex.slice(20, 32)].join('-')
}
