import "@fontsource-variable/inter";
import "@mantine/core/styles.css";
import "@mantine/notifications/styles.css";
import "./style.css";

import { createTheme, MantineProvider } from "@mantine/core";
import { Notifications } from "@mantine/notifications";
import { MutationCache, QueryCache, QueryClient, QueryClientProvider } from "@tanstack/react-query";
import { createRoot } from "react-dom/client";
import { BrowserRouter } from "react-router";

import { ApiError } from "./api";
import { App } from "./App";
import { hasDrafts } from "./kept";

const theme = createTheme({
  primaryColor: "indigo",
  // Text in this shade, and white text on it, have enough contrast.
  primaryShade: 8,
  fontFamily: "'Inter Variable', sans-serif",
  headings: { fontWeight: "650" },
  defaultRadius: "md",
});

// Each query and mutation shows its own errors. If the session has ended, App shows the sign-in page.
function noteSignOut(error: Error) {
  if (error instanceof ApiError && error.status === 401) queries.setQueryData(["me"], null);
}

const isPassing = (error: Error) => error instanceof ApiError && (error.status === 0 || error.status >= 500);

const queries = new QueryClient({
  queryCache: new QueryCache({ onError: noteSignOut }),
  mutationCache: new MutationCache({ onError: noteSignOut }),
  // Offline, requests fail at once. Otherwise, they would wait unseen, and be lost with the tab.
  defaultOptions: {
    queries: { networkMode: "always", refetchOnReconnect: true, retry: (count, error) => count < 1 && isPassing(error), staleTime: 5_000 },
    mutations: { networkMode: "always" },
  },
});

addEventListener("beforeunload", (event) => {
  if (hasDrafts() || queries.isMutating() > 0) event.preventDefault();
});

createRoot(document.getElementById("root")!).render(
  <MantineProvider theme={theme} defaultColorScheme="auto">
    <Notifications position="bottom-center" />
    <QueryClientProvider client={queries}>
      <BrowserRouter>
        <App />
      </BrowserRouter>
    </QueryClientProvider>
  </MantineProvider>,
);
