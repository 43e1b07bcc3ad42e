import { Button, Center } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData, useInfiniteQuery } from "@tanstack/react-query";

import { api } from "./api";

// As in the api's `rows.py`.
const PAGE = 50;

// Loads the first page of a list, and further ones on request.
export function usePages<Row extends { id: string }>(list: string, filter = "") {
  const [wanted] = useDebouncedValue(filter.trim(), 200);
  const query = useInfiniteQuery({
    queryKey: [list, wanted],
    queryFn: ({ pageParam }) => api<Row[]>("GET", `/${list}?offset=${pageParam}${wanted && `&q=${encodeURIComponent(wanted)}`}`),
    initialPageParam: 0,
    getNextPageParam: (last, _all, offset) => (last.length < PAGE ? null : offset + PAGE),
    placeholderData: keepPreviousData,
  });
  // A row that was added between two requests pushes another one onto both pages.
  const rows = query.data && [...new Map(query.data.pages.flat().map((row) => [row.id, row])).values()];
  const more = query.hasNextPage && (
    <Center mt="md">
      <Button variant="default" loading={query.isFetchingNextPage} onClick={() => query.fetchNextPage()}>
        Show more
      </Button>
    </Center>
  );
  return { query, rows, more };
}
