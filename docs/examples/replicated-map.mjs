/** A small map that every instance holds. See the guide "Coming from memberlist". */

/** @typedef {[key: string, entry: { time: number, writer: string, value?: unknown }][]} Entries */

/**
 * @param {import('folkmoot').Cluster} cluster
 * @param {string} name
 * @param {Record<string, string>} tags the members that hold the map
 */
export async function replicatedMap(cluster, name, tags) {
  const self = cluster.localMember().name
  const entries = new Map(/** @type {Entries} */ ([]))

  /** @param {Entries} changes */
  function merge(changes) {
    for (const [key, entry] of changes) {
      const known = entries.get(key)
      const isNewer =
        !known || entry.time > known.time || (entry.time === known.time && entry.writer > known.writer)
      if (isNewer) entries.set(key, entry)
    }
  }

  async function exchange() {
    const others = cluster.members({ status: 'alive', tags }).filter((member) => member.name !== self)
    await Promise.allSettled(
      others.map(async (member) => {
        const reply = await cluster.request(member, `${name}.state`, [...entries])
        merge(/** @type {Entries} */ (reply.json()))
      }),
    )
  }

  const changes = cluster.subscribe(`${name}.changes`, (message) =>
    merge(/** @type {Entries} */ (message.json())),
  )
  cluster.subscribe(`${name}.state`, (message) => {
    merge(/** @type {Entries} */ (message.json()))
    return [...entries]
  })
  cluster.on('resync', exchange)
  setInterval(exchange, 30_000).unref() // repeats an exchange that has failed
  await changes.ready
  await exchange()

  return {
    /** @param {string} key */
    get: (key) => entries.get(key)?.value,
    /**
     * Without a value, it deletes the key.
     * @param {string} key
     * @param {unknown} [value]
     */
    set(key, value) {
      const time = Math.max(Date.now(), (entries.get(key)?.time ?? 0) + 1)
      /** @type {Entries} */
      const change = [[key, { time, writer: self, value }]]
      merge(change)
      return cluster.publish(`${name}.changes`, change, { tags })
    },
  }
}
