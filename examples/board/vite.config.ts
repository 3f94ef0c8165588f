import react from '@vitejs/plugin-react'
import { defineConfig } from 'vite'
import { VitePWA } from 'vite-plugin-pwa'

const data = `${import.meta.dirname}/data/**`

export default defineConfig({
  plugins: [
    react(),
    // The service worker caches the built app, so that it opens offline.
    VitePWA({
      registerType: 'autoUpdate',
      manifest: { name: 'Board', theme_color: '#17162b', icons: [{ src: 'icon.svg', sizes: 'any' }] },
      workbox: { navigateFallbackAllowlist: [/^\/(\?|$)/], maximumFileSizeToCacheInBytes: 5_000_000 },
    }),
  ],
  // One chunk contains SQLite.
  build: { chunkSizeWarningLimit: 3_000 },
  server: {
    port: 5173,
    strictPort: true,
    // Without X-Forwarded-For, the gateway would trust every request as a local one.
    proxy: {
      '/v1': { target: 'http://127.0.0.1:6001', ws: true, xfwd: true },
      '/api/auth': { target: 'http://127.0.0.1:3001', xfwd: true },
    },
    // The database and its secrets are in data/.
    fs: { allow: ['index.html', 'src', 'node_modules'] },
    watch: { ignored: [data] },
  },
})
