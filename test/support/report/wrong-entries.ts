/** The plot of the wrong entries in all member lists over time, with the faults marked. */
import type { Plot, Point } from './report.ts'

/** The pause after each fault on the time axis, as a share of the time of all. */
const PAUSE_SHARE = 0.06
const MIN_PAUSE_MS = 100

/** The changes of the number of wrong entries. `ms` counts from the start of a fault. */
export type Timeline = { ms: number; wrong: number }[]

export function addSample(timeline: Timeline, ms: number, wrong: number): void {
  if (wrong !== (timeline.at(-1)?.wrong ?? 0)) timeline.push({ ms, wrong })
}

export interface Course {
  /** A system or a configuration. */
  label: string
  episodes: readonly { fault: string; timeline: Timeline }[]
}

/** The faults follow each other, and each begins at the same time in all courses. Each shows its first try. */
export function wrongEntriesPlot(cluster: string, courses: readonly Course[]): Plot {
  const faults = [...new Set(courses.flatMap(({ episodes }) => episodes.map(({ fault }) => fault)))]
  const timelineOf = ({ episodes }: Course, fault: string) =>
    episodes.find((episode) => episode.fault === fault)?.timeline
  const lengths = faults.map((fault) =>
    Math.max(...courses.map((course) => timelineOf(course, fault)?.at(-1)?.ms ?? 0)),
  )
  const sum = (values: number[]) => values.reduce((total, value) => total + value, 0)
  const pauseMs = Math.max(MIN_PAUSE_MS, PAUSE_SHARE * sum(lengths))
  const startOf = (index: number) => sum(lengths.slice(0, index)) + index * pauseMs
  const pointsOf = (course: Course): Point[] =>
    faults.flatMap((fault, i) => {
      const timeline = timelineOf(course, fault)
      if (timeline === undefined) return []
      const end = { ms: lengths[i] + pauseMs, wrong: timeline.at(-1)?.wrong ?? 0 }
      return [{ ms: 0, wrong: 0 }, ...timeline, end].map(({ ms, wrong }) => ({
        x: (startOf(i) + ms) / 1_000,
        y: wrong,
      }))
    })
  return {
    name: 'wrong-entries',
    title: `Wrong entries in the lists of ${cluster}, in the first try`,
    x: { label: 'seconds, with the rests between the faults shortened', scale: 'linear' },
    y: { label: 'wrong entries', scale: 'log-from-zero' },
    series: courses.map((course) => ({ name: course.label, points: pointsOf(course) })),
    hasSteps: true,
    marks: faults.map((label, i) => ({ x: startOf(i) / 1_000, label })),
  }
}
