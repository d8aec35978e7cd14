"""The shop's pages."""

from django.db import transaction
from django.http import HttpRequest, HttpResponse
from django.urls import path

from .settings import BACKENDS
from .tasks import close_order, close_order_async


@transaction.atomic
def order(request: HttpRequest, id: int) -> HttpResponse:
    task = close_order_async if id % 3 == 0 else close_order
    backend = "redis" if id % 2 and "redis" in BACKENDS else "default"
    result = task.using(backend=backend).enqueue(id)
    return HttpResponse(result.id, status=201)


urlpatterns = [path("up", lambda _: HttpResponse()), path("orders/<int:id>", order)]
