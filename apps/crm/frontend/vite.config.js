import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";

// On the platform, the entry sends /api to the api. Here Vite does.
const proxy = { "/api": process.env.API_URL ?? "http://127.0.0.1:8000" };

export default defineConfig({
  plugins: [react()],
  server: { proxy },
  preview: { proxy },
  // React and Mantine are in one file; browsers keep it.
  build: { chunkSizeWarningLimit: 1000 },
});
