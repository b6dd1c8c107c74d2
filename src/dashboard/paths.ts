/** The coordinates, round trips and network paths of all members as one list. */

import type { MemberPath, NetworkCoordinate } from '../mail/network-types.ts'
import { distance } from '../util/coordinate.ts'
import { NS_PER_MS } from '../util/time.ts'
import { isGone, type PathRecord, type Status } from './records.ts'

/** The part of `Cluster` that is needed here. */
export interface CoordinateSource {
  localMember(): { readonly name: string }
  members(): readonly { readonly name: string; readonly status: Status }[]
  coordinates(): Promise<ReadonlyMap<string, NetworkCoordinate>>
  paths(): Promise<readonly MemberPath[]>
}

export async function pathRecords(cluster: CoordinateSource): Promise<PathRecord[]> {
  // This rejects if coordinates are disabled.
  const coordinates = await cluster.coordinates().catch(() => new Map<string, NetworkCoordinate>())
  const paths = new Map((await cluster.paths()).map(({ name, status }) => [name, status]))
  const self = cluster.localMember().name
  const own = coordinates.get(self)
  return cluster.members().map(({ name, status }) => {
    if (isGone({ status })) return { name, rtt: null, coordinate: null, path: null }
    const coordinate = coordinates.get(name)
    const isKnown = own !== undefined && coordinate !== undefined && name !== self
    return {
      name,
      rtt: isKnown ? rounded(distance(own, coordinate) / NS_PER_MS, 3) : null,
      coordinate: coordinate === undefined ? null : coordinateOf(coordinate),
      path: paths.get(name) ?? null,
    }
  })
}

/** Rounded to microseconds, to keep the response short. */
function coordinateOf({ vector, height }: NetworkCoordinate): PathRecord['coordinate'] {
  return { vector: vector.map((part) => rounded(part, 6)), height: rounded(height, 6) }
}

function rounded(value: number, digits: number): number {
  return Number(value.toFixed(digits))
}
