// The test replaces this for each package.
export * from 'debros/client'
