/**
 * Consul's admission rules, for the option `admit`: see Consul's `lanMergeDelegate`. An agent
 * rejects a whole cluster if one member breaks them, so a member that admitted such a node would
 * lock itself out.
 *
 *     another datacenter               rejected; a member without Consul's tags is admitted
 *     the node ID of another member    rejected
 *
 * Gossip loads the rules as a module in its own thread. The module is a `data:` URL, since a
 * bundler would omit a file.
 */

/** The node of this member, which the rules compare with others. */
export interface OwnNode {
  readonly name: string
  readonly dc: string
  readonly id: string
}

const RULES_SOURCE = `
const objectionTo = ({ name, tags }) => {
  const isConsul = tags.role === 'node' || tags.role === 'consul'
  if (isConsul && tags.dc !== own.dc) return 'it is of the datacenter ' + tags.dc + ', not ' + own.dc
  if (tags.id === own.id && name !== own.name) return 'it has the node id of ' + own.name
}
export default {
  alive: objectionTo,
  merge: (members) => {
    const names = new Map()
    for (const member of members) {
      const objection = objectionTo(member)
      if (objection !== undefined) return member.name + ': ' + objection
      const { id } = member.tags
      if (id && names.has(id)) return member.name + ' has the node id of ' + names.get(id)
      names.set(id, member.name)
    }
  },
}
`

export function admissionModule(own: OwnNode): { url: string } {
  const text = `const own = ${JSON.stringify(own)}\n${RULES_SOURCE}`
  return { url: `data:text/javascript,${encodeURIComponent(text)}` }
}
