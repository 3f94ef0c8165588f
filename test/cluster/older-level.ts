/** Lets a test write data as an older release did. Call these from `vi.mock`, and set `level.written` before a start. */
export const level = { written: undefined as number | undefined }

export function levelsMock(original) {
  return {
    ...original,
    get SERVED_LEVEL_MIN() {
      return Math.min(level.written ?? Infinity, original.SERVED_LEVEL_MIN)
    },
  }
}

export function featureLevelMock({ FeatureLevel }) {
  return {
    FeatureLevel: class extends FeatureLevel {
      constructor(components, init) {
        super(components, { ...init, ...(level.written && { newest: level.written }) })
      }
    },
  }
}
