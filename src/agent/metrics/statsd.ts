/** The lines of statsd and statsite: `name:value|type`. */
import type { Reading } from './sink-metrics.ts'

/** One line for each reading. Samples are sent as their mean, since single ones are not kept. */
export function sinkLines(readings: readonly Reading[]): string[] {
  return readings.map((reading) => {
    if (reading.kind === 'gauge') return line(reading.name, reading.value, 'g')
    if (reading.kind === 'counter') return line(reading.name, reading.value, 'c')
    return line(reading.name, reading.value.sum / reading.value.count, 'ms')
  })
}

function line(name: string, value: number, kind: 'c' | 'g' | 'ms'): string {
  return `${name}:${value.toFixed(6)}|${kind}\n`
}

/** Joins lines to packets of at most `max` bytes. */
export function packets(lines: readonly string[], max: number): string[] {
  const filled: string[] = []
  let packet = ''
  let size = 0
  for (const text of lines) {
    const bytes = Buffer.byteLength(text)
    if (packet !== '' && size + bytes > max) {
      filled.push(packet)
      packet = ''
      size = 0
    }
    packet += text
    size += bytes
  }
  return packet === '' ? filled : [...filled, packet]
}
