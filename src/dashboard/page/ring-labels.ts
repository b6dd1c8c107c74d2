/** Finds the place for the label of a ring on the map. All figures are pixels. */
import type { Point } from './map-layout.ts'

export interface Box {
  readonly left: number
  readonly top: number
  readonly right: number
  readonly bottom: number
}

/** In degrees from the top, nearest first. */
const ANGLES = [0, 20, -20, 40, -40, 180, 160, -160, 140, -140, 60, -60, 120, -120]

/** Of several places on the ring, returns the first one that covers the fewest obstacles. */
export function placeRingLabel(
  middle: Point,
  radius: number,
  size: { readonly width: number; readonly height: number },
  obstacles: readonly Box[],
): Box {
  const places = ANGLES.map((degrees) => {
    const angle = (degrees / 180) * Math.PI
    const center = { x: middle.x + radius * Math.sin(angle), y: middle.y - radius * Math.cos(angle) }
    const box = boxAround(center, size.width, size.height)
    return { box, covered: obstacles.filter((obstacle) => overlaps(box, obstacle)).length }
  })
  return places.reduce((best, place) => (place.covered < best.covered ? place : best)).box
}

export function boxAround({ x, y }: Point, width: number, height: number): Box {
  return { left: x - width / 2, top: y - height / 2, right: x + width / 2, bottom: y + height / 2 }
}

export function overlaps(one: Box, other: Box): boolean {
  return one.left < other.right && other.left < one.right && one.top < other.bottom && other.top < one.bottom
}
