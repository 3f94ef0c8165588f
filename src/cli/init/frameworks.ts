/** All that debros knows about frameworks: where their default builds go, and which settings make a Node server. */
import type { ProjectFile } from '../deploy/project.ts'

export type Layout = Pick<
  ProjectFile,
  'server' | 'entry' | 'args' | 'port' | 'include' | 'routes' | 'files' | 'immutable'
>

export interface Framework {
  readonly name: string
  /** The package by which a project is recognized. */
  readonly dependency: string
  readonly layout: Layout
  /** Overrides `layout` if the project has a `public` folder, for builds that leave it out. */
  readonly withPublic?: Layout
  /** Configuration files are programs, so they are only searched: `advice` is shown unless one of `files` matches. */
  readonly needs: readonly { readonly files: string; readonly pattern: RegExp; readonly advice: string }[]
}

/** `next/image` reads its sources from inside the server's folder, where the build does not put them. */
const inStandalone = (from: string): { from: string; to: string } => ({
  from,
  to: `.next/standalone/${from}`,
})

export const FRAMEWORKS: readonly Framework[] = [
  {
    name: 'SvelteKit',
    dependency: '@sveltejs/kit',
    layout: { server: 'build', files: 'build/client', immutable: ['/_app/immutable/'] },
    needs: [
      {
        files: '{svelte,vite}.config.*',
        pattern: /@sveltejs\/adapter-node/,
        advice: 'Use the Node adapter: npx sv add sveltekit-adapter=adapter:node',
      },
    ],
  },
  {
    name: 'Next.js',
    dependency: 'next',
    layout: {
      server: '.next/standalone',
      entry: 'server.js',
      include: [inStandalone('.next/static')],
      files: { '/_next/static': '.next/static' },
      immutable: ['/_next/static/'],
    },
    withPublic: {
      include: ['.next/static', 'public'].map(inStandalone),
      files: { '/': 'public', '/_next/static': '.next/static' },
    },
    needs: [
      { files: 'next.config.*', pattern: /standalone/, advice: "Set output: 'standalone' in next.config" },
      {
        files: '.env{,.local,.production,.production.local}',
        pattern: /NEXT_SERVER_ACTIONS_ENCRYPTION_KEY/,
        advice:
          'So that server actions in open tabs survive a deployment, build with a fixed key:\n' +
          '  echo NEXT_SERVER_ACTIONS_ENCRYPTION_KEY=$(openssl rand -base64 32) >> .env.production.local',
      },
    ],
  },
  {
    name: 'Nuxt',
    dependency: 'nuxt',
    layout: { server: '.output', entry: 'server/index.mjs', files: '.output/public', immutable: ['/_nuxt/'] },
    needs: [],
  },
  {
    name: 'Astro',
    dependency: 'astro',
    layout: { server: 'dist', entry: 'server/entry.mjs', files: 'dist/client', immutable: ['/_astro/'] },
    needs: [
      {
        files: 'astro.config.*',
        pattern: /standalone/,
        advice: "Use the Node adapter with mode: 'standalone': npx astro add node",
      },
    ],
  },
  {
    name: 'React Router',
    dependency: '@react-router/dev',
    layout: {
      server: 'node_modules/@react-router/serve/dist/cli.js',
      args: ['build/server/index.js'],
      include: ['build/server'],
      routes: ['/'],
      files: 'build/client',
      immutable: ['/assets/'],
    },
    needs: [
      {
        files: 'package.json',
        pattern: /@react-router\/serve/,
        advice: 'Install @react-router/serve, or set "server" in debros.json to your own server',
      },
    ],
  },
]

/** What a plain server, such as Express, loads by name at run time, so that tracing its imports may not find it. */
export const PLAIN_SERVER = {
  folders: ['views', 'public'],
  viewEngines: ['ejs', 'pug', 'jade', 'hbs', 'hjs', 'twig', 'vash'],
} as const
