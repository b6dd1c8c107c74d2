/** The members of this process. The list is global, since a reload can evaluate this module again. */

interface Entry {
  readonly key: string
  readonly member: WeakRef<{ readonly state: string }>
}

const ENTRIES = Symbol.for('folkmoot.running-members')

/** Returns whether another member with this key is running. Without `member`, it only looks. */
export function noteMember(key: string, member?: { readonly state: string }): boolean {
  const known: readonly Entry[] = Reflect.get(globalThis, ENTRIES) ?? []
  const running = known.filter((entry) => entry.member.deref()?.state === 'alive')
  const value = member === undefined ? running : [...running, { key, member: new WeakRef(member) }]
  Reflect.defineProperty(globalThis, ENTRIES, { value, configurable: true })
  return running.some((entry) => entry.key === key)
}
