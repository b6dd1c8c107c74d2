/**
 * The rules of Consul's agents about who may join, for the option `admit`: see `lanMergeDelegate`
 * of Consul. An agent refuses a whole cluster for one member that breaks them. So a member that let
 * in such a node would lock itself out.
 *
 *     another datacenter                  refused; a member without the tags of a Consul node is let in
 *     the node id of another member       refused
 *
 * Gossip loads the rules as a module in its own thread. The module is a text in a `data:` URL,
 * since a bundle would leave out a file.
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
