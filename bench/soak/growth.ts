// Decides whether a series of measurements keeps growing.
//
// Healthy series are not flat: disk usage is a sawtooth, latency has spikes, and an allocator may take more memory once
// and keep it. The series is therefore cut into thirds, and each third is represented by its minimum, which ignores
// sawteeth and spikes. The series grows only if the minimum rises twice, which ignores a single step.

export interface Growth {
  /** The minimum of each third, oldest first. */
  readonly minima: readonly number[]
  readonly isGrowing: boolean
}

/** With fewer samples in a third, its minimum would be noise. */
const thirdLengthMin = 10

/** A rise of up to `tolerance` from one third to the next is not growth. Returns null if the series is too short. */
export function growthOf(series: readonly number[], tolerance: number): Growth | null {
  const length = series.length / 3
  if (length < thirdLengthMin) return null
  const minimumOf = (third: number) => Math.min(...series.slice(third * length, (third + 1) * length))
  const first = minimumOf(0)
  const second = minimumOf(1)
  const third = minimumOf(2)
  return { minima: [first, second, third], isGrowing: second - first > tolerance && third - second > tolerance }
}
