import { Alert, Button, Loader } from "@mantine/core";
import { Component, type ReactNode } from "react";

type Query = { data: unknown; error: Error | null; dataUpdatedAt: number; isFetching: boolean; refetch: () => unknown };

// Says why a query has no data, or old data. Shows nothing while all is well.
export function QueryState({ query }: { query: Query }) {
  const hasData = query.data !== undefined;
  if (!query.error) return hasData ? null : <Loader />;
  const time = new Date(query.dataUpdatedAt).toLocaleTimeString([], { timeStyle: "short" });
  return (
    <Alert color="red" mb="md" title={hasData ? `What you see is from ${time}` : "This cannot be shown"}>
      {query.error.message}
      <Button display="block" mt="xs" size="xs" variant="default" loading={query.isFetching} onClick={() => query.refetch()}>
        Try again
      </Button>
    </Alert>
  );
}

// Takes the place of a page whose script cannot be loaded, or fails.
export class PageFailure extends Component<{ children: ReactNode }> {
  override state = { hasFailed: false };

  static getDerivedStateFromError = () => ({ hasFailed: true });

  override render() {
    if (!this.state.hasFailed) return this.props.children;
    return (
      <Alert color="red" title="This page could not be loaded">
        Check your connection. What you have typed is kept.
        <Button display="block" mt="xs" size="xs" variant="default" onClick={() => location.reload()}>
          Reload
        </Button>
      </Alert>
    );
  }
}
