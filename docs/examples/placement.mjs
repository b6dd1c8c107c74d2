/** Owners by weight and zone. See the guide "Coming from memberlist". */
import { createHash } from 'node:crypto'

/** @typedef {{ name: string, tags: Readonly<Record<string, string>> }} Member */

/**
 * Weighted rendezvous hashing: a member of twice the weight comes first for twice as many keys.
 * @template {Member} T
 * @param {readonly T[]} members
 * @param {string} key
 */
export function ranked(members, key) {
  const scored = members.map((member) => {
    const hash = createHash('sha256').update(`${member.name}\0${key}`).digest().readUInt32BE()
    return { member, score: -Math.log((hash + 0.5) / 2 ** 32) / Number(member.tags.weight ?? 1) }
  })
  return scored.sort((a, b) => a.score - b.score).map(({ member }) => member)
}

/**
 * @template {Member} T
 * @param {readonly T[]} members
 */
export function onePerZone(members) {
  return members.filter((member) => member === members.find(({ tags }) => tags.zone === member.tags.zone))
}
