import { Alert, Button, Center, Paper, PasswordInput, Stack, Text, TextInput, Title } from "@mantine/core";
import { useForm } from "@mantine/form";
import { useMutation, useQueryClient } from "@tanstack/react-query";

import { api, type User } from "./api";
import { hasDrafts, keepOnlyFor } from "./kept";

export function SignIn() {
  const queries = useQueryClient();
  const form = useForm({ initialValues: { email: "", password: "" } });
  const signIn = useMutation({
    mutationFn: (credentials: typeof form.values) => api<User>("POST", "/session", credentials),
    onSuccess: (user) => {
      keepOnlyFor(user.email);
      queries.setQueryData(["me"], user);
    },
  });
  return (
    <Center mih="100dvh" p="md" className="sign-in">
      <Paper withBorder shadow="md" p="xl" w="100%" maw={380}>
        <form onSubmit={form.onSubmit((values) => signIn.mutate(values))}>
          <Stack>
            <div>
              <Title order={2}>Welcome back</Title>
              <Text c="dimmed">{hasDrafts() ? "Your session has ended. Sign in to save what you have typed." : "Sign in to see your pipeline."}</Text>
            </div>
            {signIn.error && <Alert color="red">{signIn.error.message}</Alert>}
            <TextInput label="Email" type="email" autoComplete="username" required withAsterisk={false} autoFocus {...form.getInputProps("email")} />
            <PasswordInput label="Password" autoComplete="current-password" required withAsterisk={false} {...form.getInputProps("password")} />
            <Button type="submit" loading={signIn.isPending}>
              Sign in
            </Button>
          </Stack>
        </form>
      </Paper>
    </Center>
  );
}
