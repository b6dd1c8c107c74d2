/** Which rows of a long list are in the window, whether the list scrolls or the whole page does. */
import { useSignal } from '@preact/signals'
import type { RefObject } from 'preact'
import { useLayoutEffect } from 'preact/hooks'

/** Rows above and below those in sight, so that scrolling shows no gaps. */
const OVERSCAN_ROWS = 8

interface VisibleRows {
  readonly first: number
  /** The index after the last row. */
  readonly last: number
  /** How far the page keys move. */
  readonly perPage: number
}

/** `list` is as high as all its rows. The style sheet decides the height of one. */
export function useVisibleRows(list: RefObject<HTMLElement | null>, count: number): VisibleRows {
  const above = useSignal(0)
  const perWindow = useSignal(0)
  useLayoutEffect(() => {
    const element = list.current
    const frame = element?.parentElement
    if (!element || !frame) return
    const measure = () => {
      const { top, height } = element.getBoundingClientRect()
      // The list is hidden or empty.
      if (height === 0) return
      const rowHeight = height / count
      const frameTop = Math.max(frame.getBoundingClientRect().top, 0)
      above.value = Math.floor((frameTop - top) / rowHeight)
      perWindow.value = Math.ceil(Math.min(frame.clientHeight, innerHeight) / rowHeight)
    }
    measure()
    const observer = new ResizeObserver(measure)
    observer.observe(element)
    observer.observe(frame)
    const listening = new AbortController()
    for (const type of ['scroll', 'resize'])
      addEventListener(type, measure, { capture: true, signal: listening.signal })
    return () => {
      observer.disconnect()
      listening.abort()
    }
  }, [list, count, above, perWindow])
  return {
    first: Math.max(above.value - OVERSCAN_ROWS, 0),
    last: Math.min(above.value + perWindow.value + OVERSCAN_ROWS, count),
    perPage: Math.max(perWindow.value - 2, 1),
  }
}
