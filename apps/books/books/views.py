from django.urls import reverse_lazy
from django.views.generic import CreateView

from .models import Book


class BookList(CreateView):
    """Lists all books above a form for another."""

    model = Book
    fields = ["title"]
    success_url = reverse_lazy("books")
    extra_context = {"books": Book.objects.order_by("title")}
